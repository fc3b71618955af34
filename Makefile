# SkuaFS: one Makefile for everything.
#
#   make               build the binaries into build/release/
#   make demo          build, start a cluster, use it, break it, measure it, take it down
#   make test          the tests                               make test-long   the same, longer, with sanitizers
#   make sim SEED=n RUNS=m   m simulated runs from seed n      make sim SEED=n TRACE=1   one, told step by step
#   make bench         figures with their bounds, into build/bench.json; make bench-record writes them to docs/
#   make bench-rig     figures on slow disks and links, as root; PARTS="large slow" runs some, RECORD=1 writes them to docs/
#   make scale         simulate 30,000 disks and 100,000 clients; RECORD=1 writes the figures to docs/
#   make deps          install what is missing from Debian     make format, make lint
#   make protocol     docs/protocol.md from the declarations
#   make deb           a Debian package, build/skua_VERSION_ARCHITECTURE.deb
#   make install PREFIX=/usr/local DESTDIR=                    make uninstall, make clean, make help
#
# Variables: BUILD=release|debug, SAN=address,undefined or SAN=thread, CXX=clang++-19 or g++, V=1 to see commands,
# JOIN= to compile each source by itself.
BUILD ?= release
SAN ?=
V ?=
# Sources are compiled several at once: a build from nothing takes half the time. JOIN= compiles each by itself.
JOIN ?= 1
comma := ,
ifeq ($(origin CXX),default)
CXX := clang++-19
endif
PREFIX ?= /usr/local
DESTDIR ?=
FLAVOUR := $(BUILD)$(if $(SAN),-$(subst $(comma),-,$(SAN)))$(if $(findstring clang,$(CXX)),,-gcc)
O ?= build/$(FLAVOUR)
CCACHE := $(shell command -v ccache 2>/dev/null)
# The same file in another clone is the same file to ccache: no path of the clone is part of what it compares.
export CCACHE_NOHASHDIR := 1
Q := $(if $(V),,@)
# As many compilers as there are processors, and as fit into memory, unless the caller says -j.
ifeq ($(MAKELEVEL)$(filter clean,$(MAKECMDGOALS)),0)
MAKEFLAGS += -j$(shell awk -v cores=$$(nproc) '/^MemAvailable/ {fit = int($$2 / 500000)} END {print fit < 1 ? 1 : fit < cores ? fit : cores}' /proc/meminfo)
endif

VERSION := 0.1.0
CPPFLAGS += -I. -DSKUA_VERSION='"$(VERSION)"' -D_FILE_OFFSET_BITS=64 -DSPDLOG_COMPILED_LIB -DSPDLOG_FMT_EXTERNAL
CXXFLAGS += -std=c++23 -g1 -Wall -Wextra -Werror -MMD -MP
ifeq ($(BUILD),debug)
CXXFLAGS += -O1 -fno-omit-frame-pointer -DSKUA_DEBUG
else
CXXFLAGS += -O2
endif
ifneq ($(SAN),)
CXXFLAGS += -fsanitize=$(SAN) -fno-omit-frame-pointer -fno-sanitize-recover=all -DSKUA_SANITIZED
LDFLAGS += -fsanitize=$(SAN)
endif
ifneq ($(findstring clang,$(CXX)),)
LDFLAGS += -fuse-ld=lld-19
else
# g++ 12 warns of overlap where std::string copies into itself (GCC bugs 105329, 105651), and of the else inside EXPECT_*.
CXXFLAGS += -Wno-maybe-uninitialized -Wno-missing-field-initializers -Wno-restrict -Wno-dangling-else
# It takes joined sources for headers, in which coroutines should not use local types.
CXXFLAGS += -Wno-subobject-linkage
endif
CXXFLAGS += $(EXTRA)
LDFLAGS += -Wl,--as-needed
LIBS_CORE := -luring -lrocksdb -lisal -lxxhash -lssl -lcrypto -lspdlog -lfmt -lcpp-httplib -lpthread
LIBS := $(LIBS_CORE) $(if $(SAN),,-ljemalloc)

# --- what is built from what --------------------------------------------------------------------------
# A program is its main file and the libraries of the folders it may know (tests/lint.py checks).
sources = $(sort $(filter-out %/main.cc,$(shell find $(1) -name '*.cc')))
$(foreach l,core raft registry shard cdc blocks fuse,$(eval LIB_$(l) := $(call sources,$(l))))
LIB_cli    := $(call sources,client/cli)
LIB_client := $(filter-out $(LIB_cli),$(call sources,client))
LIB_s3protocol := $(call sources,s3/protocol)
LIB_s3     := $(filter-out $(LIB_s3protocol),$(call sources,s3))
LIB_sim    := $(sort $(wildcard tests/sim/*.cc))
LIB_scale  := $(sort $(wildcard tests/scale/*.cc))
LIBRARIES := core raft registry shard cdc blocks client cli fuse s3protocol s3

PROGRAMS := skua skua-registry skua-cdc skua-shard skua-blocks skua-fuse skua-s3
USES_skua          := cli client core
USES_skua-registry := registry raft core
USES_skua-cdc      := cdc raft core
USES_skua-shard    := shard raft core
USES_skua-blocks   := blocks core
USES_skua-fuse     := fuse client core
USES_skua-s3       := s3 s3protocol client core
MAIN_skua          := client/cli/main.cc
MAIN_skua-registry := registry/main.cc
MAIN_skua-cdc      := cdc/main.cc
MAIN_skua-shard    := shard/main.cc
MAIN_skua-blocks   := blocks/main.cc
MAIN_skua-fuse     := fuse/main.cc
MAIN_skua-s3       := s3/main.cc
LIBS_skua-fuse     := -lfuse3
LIBS_skua-s3       := -lpugixml

BINARIES := $(foreach p,$(PROGRAMS),$(if $(wildcard $(MAIN_$(p))),$(O)/$(p)))

.DEFAULT_GOAL := all
all: $(BINARIES) compile_commands.json

objects = $(patsubst %.cc,$(O)/obj/%.o,$(1))
ifneq ($(JOIN),)
# build/joined/units.mk names the compilation units of each library; make reads it anew when sources come or go.
JOINED := build/joined
JOINED_SOURCES := $(foreach l,$(LIBRARIES) sim scale,$(LIB_$(l)))
$(JOINED)/units.mk: tools/join.py $(JOINED_SOURCES) $(sort $(dir $(JOINED_SOURCES))) | deps-quick
	@python3 tools/join.py $(JOINED) $(foreach l,$(LIBRARIES) sim scale,$(l): $(LIB_$(l))) && touch $@
-include $(JOINED)/units.mk
# What a library is made of: a source that is gone is in none of them.
unitList = $(JOINED)/$(1).list
libraryObjects = $(patsubst %,$(O)/joined/%.o,$(UNITS_$(1)))
$(O)/joined/%.o: $(JOINED)/%.cc | deps-quick
	@mkdir -p $(@D)
	$(if $(V),,@echo "  CXX $*")
	$(Q)$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) -c $< -o $@
else
libraryObjects = $(call objects,$(LIB_$(1)))
endif
define library
$(O)/lib$(1).a: $$(call libraryObjects,$(1)) $$(call unitList,$(1))
endef
$(foreach l,$(LIBRARIES),$(eval $(call library,$(l))))
$(O)/lib%.a:
	@mkdir -p $(@D)
	$(Q)rm -f $@ && ar rcs $@ $(filter %.o,$^)

define program
$(O)/$(1): $(call objects,$(MAIN_$(1))) $(foreach l,$(USES_$(1)),$(O)/lib$(l).a)
	$(if $(V),,@echo "  LINK $$@")
	$(Q)$(CXX) $(LDFLAGS) -o $$@ $$^ $(LIBS_$(1)) $(LIBS)
endef
$(foreach p,$(PROGRAMS),$(eval $(call program,$(p))))

$(O)/obj/%.o: %.cc | deps-quick
	@mkdir -p $(@D)
	$(if $(V),,@echo "  CXX $<")
	$(Q)$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) -c $< -o $@

ALL_SOURCES := $(foreach l,$(LIBRARIES),$(LIB_$(l))) $(wildcard $(foreach p,$(PROGRAMS),$(MAIN_$(p))))
compile_commands.json: Makefile tools/compile_commands.py
	@python3 tools/compile_commands.py '$(CXX) $(CPPFLAGS) $(filter-out -MMD -MP,$(CXXFLAGS))' > $@

# --- what it needs from Debian -------------------------------------------------------------------------
deps:
	@tools/deps.sh
deps-quick:
	@tools/deps.sh --quick

-include tests/tests.mk

# --- installing, by the scripts in tools/package; to be used at once, outside of this folder, too ---------------------------
INSTALLED := $(DESTDIR)$(PREFIX)
# mount(8) and umount(8) find their helpers only in /sbin. SYSTEM=1 links them there; a private PREFIX does not get that by default.
SYSTEM ?= $(filter /usr /usr/local,$(PREFIX))
install: all
	tools/package/install.sh $(O) $(INSTALLED)
	$(if $(SYSTEM),tools/package/system.sh add $(PREFIX) $(DESTDIR))
uninstall:
	tools/package/system.sh remove $(PREFIX) $(DESTDIR)
	rm -f $(INSTALLED)/sbin/mount.fuse.skua $(INSTALLED)/sbin/umount.fuse.skua $(addprefix $(INSTALLED)/lib/systemd/system/,umount-skua.service multi-user.target.wants/umount-skua.service)
	rm -f $(INSTALLED)/bin/skua $(INSTALLED)/share/man/man1/skua.1 $(INSTALLED)/share/man/man1/skua-*.1 $(INSTALLED)/share/man/man8/skua-*.8 $(INSTALLED)/share/bash-completion/completions/skua
	rm -rf $(INSTALLED)/libexec/skua $(INSTALLED)/share/doc/skua $(INSTALLED)/share/skua
deb: all
	@tools/package/deb.sh $(O) $(VERSION) build

format:
	clang-format-19 -i $(shell git ls-files '*.cc' '*.h')
help:
	@sed -n 's/^#   //p' Makefile
clean:
	rm -rf build compile_commands.json

.PHONY: all deps deps-quick install uninstall deb format help clean
.SECONDARY:
-include $(shell find $(O)/obj $(O)/joined -name '*.d' 2>/dev/null)
