# How sources become objects: joined units, precompiled headers, and the count of steps. Included by the Makefile.

# --- progress ------------------------------------------------------------------------------------------
# $(call step,WHAT,SECONDS) is a line of a recipe. It prints "[12/84] WHAT". The first one has a dry run count the steps.
ifneq ($(COUNT_STEPS),)
step = @: $(if $(filter 0,$(MAKELEVEL)),skua-step $(2))
else ifneq ($(V)$(findstring n,$(firstword -$(MAKEFLAGS))),)
step =
else
JOBS = $(or $(patsubst -j%,%,$(filter -j%,$(MAKEFLAGS))),1)
STEPS = $(eval STEPS := $$(shell tools/count_steps.sh $(JOBS) $$(MAKEOVERRIDES) $(MAKECMDGOALS)))$(STEPS)
step = $(eval STEPS_BEGUN += .)@echo "[$(words $(STEPS_BEGUN))/$(STEPS)] $(1)"
endif

# $(call remember,FILE,TEXT) writes the file only if its text differs, so that it can be a prerequisite.
remember = $(if $(subst x$(strip $(2))x,,x$(strip $(file < $(1)))x),$(shell mkdir -p $(dir $(1)))$(file > $(1),$(strip $(2))))

# These files change with the versions of packages, whose own files have the time of their release. They are included, so
# that make installs packages and renews the files before it compiles anything.
HEADER_VERSIONS := $(O)/header-versions.mk
OPENSSL_VERSION := $(O)/openssl-version.mk
$(HEADER_VERSIONS): PACKAGES := clang-19 libstdc++-12-dev libc6-dev linux-libc-dev libfmt-dev liburing-dev nlohmann-json3-dev
$(OPENSSL_VERSION): PACKAGES := libssl-dev
$(HEADER_VERSIONS) $(OPENSSL_VERSION): always | deps-quick $(if $(COUNT_STEPS),,$(if $(filter test test-long,$(MAKECMDGOALS)),deps))
	@mkdir -p $(@D) && versions=$$(dpkg-query -W $(PACKAGES) 2>&1 | sed 's/^/# /') && \
	    { [ "$$versions" = "$$(cat $@ 2>/dev/null)" ] || echo "$$versions" > $@; }
-include $(HEADER_VERSIONS) $(OPENSSL_VERSION)

# --- ccache --------------------------------------------------------------------------------------------
CCACHE := $(shell command -v ccache 2>/dev/null)
# The same file in another clone is the same file to ccache: no path of the clone is part of what it compares.
export CCACHE_NOHASHDIR := 1
export CCACHE_BASEDIR := $(CURDIR)
# A precompiled header contains such paths, so ccache compares NAME.gch.sum instead, which covers its flags and sources.
export CCACHE_PCH_EXTSUM := 1
export CCACHE_SLOPPINESS := pch_defines,time_macros
# The preprocessor would read all that is precompiled once more.
export CCACHE_DEPEND := 1

# With jemalloc and huge pages, clang needs a seventh less time. The variable is set when the first recipe needs it.
JEMALLOC = $(shell ls /usr/lib/$$(uname -m)-linux-gnu/libjemalloc.so.2 2>/dev/null)
FAST_MALLOC = $(eval FAST_MALLOC := $(foreach library,$(JEMALLOC),LD_PRELOAD=$(library) MALLOC_CONF=thp:always))$(FAST_MALLOC)

# --- units ---------------------------------------------------------------------------------------------
# A library NAME has LIB_NAME, its sources, and HEADER_NAME, what is precompiled for them. Those in UNOPTIMISED get -O0.
objects = $(patsubst %.cc,$(O)/obj/%.o,$(1))
ifneq ($(JOIN),)
# build/joined/units.mk names the compilation units of each library; make reads it anew when sources come or go.
JOINED := build/joined
JOINED_SOURCES := $(foreach l,$(LIBRARIES),$(LIB_$(l)))
$(JOINED)/units.mk: tools/join.py Makefile $(JOINED_SOURCES) $(sort $(dir $(JOINED_SOURCES))) | deps-quick
	@python3 tools/join.py $(JOINED) $(foreach l,$(LIBRARIES),$(l): $(LIB_$(l))) && touch $@
-include $(JOINED)/units.mk
# $(call objectsIn,FOLDER,LIBRARIES)
objectsIn = $(foreach l,$(2),$(patsubst %,$(1)/joined/%.o,$(UNITS_$(l))))
# These change when a source goes, and the programs are then linked again.
unitLists = $(patsubst %,$(JOINED)/%.list,$(1))
else
objectsIn = $(foreach l,$(2),$(patsubst %.cc,$(1)/obj/%.o,$(LIB_$(l))))
endif
# What a program links for these libraries. Of several copies of an inline function the linker keeps the first, so the
# optimised objects come first.
linked = $(call objectsIn,$(O),$(filter-out $(UNOPTIMISED),$(1)) $(filter $(UNOPTIMISED),$(1))) $(call unitLists,$(1))

# --- rules ---------------------------------------------------------------------------------------------
# $(call compiledIn,FOLDER,FLAGS,COMPILER): the rules for the objects in a folder. They are compiled again when FLAGS change.
define compiledIn
$$(call remember,$(1)/flags,$(3) $$(CPPFLAGS) $(2))
$(1)/%: override CXX := $(3)
$(1)/joined/%.o: $(JOINED)/%.cc $(1)/flags | deps-quick
	$$(call compile,$(2),$$*)
$(1)/obj/%.o: %.cc $(1)/flags | deps-quick
	$$(call compile,$(2),$$<)
$(1)/precompiled/O0/%.h.gch: private OPTIMISE := -O0
$(1)/precompiled/O0/%.h.gch: %.h $(1)/flags $(HEADER_VERSIONS) | deps-quick
	$$(call precompile,$(2))
$(1)/precompiled/usual/%.h.gch: %.h $(1)/flags $(HEADER_VERSIONS) | deps-quick
	$$(call precompile,$(2))
-include $$(shell find $(1)/obj $(1)/joined $(1)/precompiled -name '*.d' 2>/dev/null)
endef
define compile
$(call step,CXX $(2),$(if $(filter -O0,$(1) $(OPTIMISE)),3,7))
@mkdir -p $(@D)
$(Q)$(FAST_MALLOC) $(CCACHE) $(CXX) $(CPPFLAGS) $(1) $(OPTIMISE) $(PRECOMPILED) $(if $(findstring clang,$(CXX)),,-fpch-preprocess) -MD -MP -c $< -o $@
endef
# Both compilers take NAME.h.gch for `-include NAME.h`.
define precompile
$(call step,PRECOMPILE $<,8)
@mkdir -p $(@D) && echo '#include "$<"' > $(basename $@)
$(Q)$(FAST_MALLOC) $(CXX) $(CPPFLAGS) $(1) $(OPTIMISE) $(if $(findstring clang,$(CXX)),-fpch-instantiate-templates) -MD -MP -MF $@.d -x c++-header $(basename $@) -o $@
@{ echo '$(CXX) $(CPPFLAGS) $(1) $(OPTIMISE)'; sed -n 's/:$$//p' $@.d | xargs cat; } | sha256sum > $@.sum
endef

# $(call compiledWith,FOLDER,OBJECTS,HEADER,-O0 or nothing). JOIN= finds missing includes, so it precompiles nothing.
define compiledWith
$(2): private OPTIMISE := $(4)
ifneq ($(and $(JOIN),$(3)),)
$(2): private PRECOMPILED := -include $(1)/precompiled/$(if $(4),O0,usual)/$(3)
$(2): $(1)/precompiled/$(if $(4),O0,usual)/$(3).gch
endif
endef
# $(call librariesIn,FOLDER,LIBRARIES)
librariesIn = $(foreach l,$(2),$(eval $(call compiledWith,$(1),$(filter-out $(BARE_UNITS:%=$(1)/joined/%.o),\
    $(call objectsIn,$(1),$(l))),$(HEADER_$(l)),$(if $(filter $(l),$(UNOPTIMISED)),-O0))))
