# SkuaFS: one Makefile for everything.
#
#   make               build the binaries into build/release/
#   make demo          build, start a cluster, use it, break it, measure it, take it down
#   make test          the tests; SUITES=unit,cluster runs some
#   make check         the tests, sanitizers, g++ and an upgrade; it goes on where it was interrupted; PARTS="g++ upgrade" runs some
#   make test-long     all tests at full length, for many hours; it goes on in the same way; PARTS="sim fuzz" runs some
#   make sim SEED=n RUNS=m   m simulated runs from seed n      make sim SEED=n TRACE=1   one, told step by step
#   make bench         figures with their bounds, into build/bench.json; make bench-record writes them to docs/
#   make bench-rig     figures on slow disks and links, as root; PARTS="large slow" runs some, RECORD=1 writes them to docs/
#   make scale         simulate 30,000 disks and 100,000 clients; RECORD=1 writes the figures to docs/
#   make deps          install all that tests and checks need  make format, make lint
#   make reference     the generated pages of docs/reference
#   make dist          an archive for any Linux, build/skua-VERSION-linux-ARCHITECTURE.tar.gz
#   make deb           a Debian package of the same programs   make wheel       the Python package
#   make install PREFIX=/usr/local DESTDIR=                    make uninstall, make clean, make help
#
# Variables: BUILD=release|debug|quick (not optimised), SAN=address,undefined or SAN=thread, CXX=clang++-19 or g++, V=1 to see commands,
# JOIN= to compile each source by itself, LINK=shared to use the libraries of the system, CROSS=arm64 to build for ARM64.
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
FLAVOUR := $(BUILD)$(if $(filter shared,$(LINK)),-shared)$(if $(CROSS),-$(CROSS))$(if $(SAN),-$(subst $(comma),-,$(SAN)))$(if $(findstring clang,$(CXX)),,-gcc)
O ?= build/$(FLAVOUR)
Q := $(if $(V),,@)
# As many compilers as there are processors, and as fit into memory, unless the caller says -j.
ifeq ($(MAKELEVEL)$(filter clean,$(MAKECMDGOALS)),0)
MAKEFLAGS += -j$(shell awk -v cores=$$(nproc) '/^MemAvailable/ {fit = int($$2 / 500000)} END {print fit < 1 ? 1 : fit < cores ? fit : cores}' /proc/meminfo)
endif

ifneq ($(and $(filter clean,$(MAKECMDGOALS)),$(filter-out clean,$(MAKECMDGOALS))),)
$(error run `make clean` by itself, because it removes files that make has read already)
endif

VERSION := 0.1.0
CPPFLAGS += -I. -DSKUA_VERSION='"$(VERSION)"' -D_FILE_OFFSET_BITS=64
LANGUAGE_FLAGS := -std=c++23 -fPIC -g1 -Wall -Wextra -Werror -ffunction-sections
CXXFLAGS += $(LANGUAGE_FLAGS)
ifeq ($(BUILD),debug)
CXXFLAGS += -O1 -fno-omit-frame-pointer -DSKUA_DEBUG
else ifeq ($(BUILD),quick)
CXXFLAGS += -O0
else
CXXFLAGS += $(if $(SAN),-O1,-O2)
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
# It also sees overruns in `std::string("a") + "b"`, wherever it happens to inline that. clang checks the bounds of arrays.
CXXFLAGS += -Wno-array-bounds -Wno-stringop-overflow
# It takes joined sources for headers, in which coroutines should not use local types.
CXXFLAGS += -Wno-subobject-linkage
endif
ifeq ($(CROSS),arm64)
FOR_OTHER := --sysroot=build/sysroot-arm64 $(if $(findstring clang,$(CXX)),--target=aarch64-linux-gnu)
CXXFLAGS += $(FOR_OTHER)
LDFLAGS += $(FOR_OTHER)
else ifneq ($(CROSS),)
$(error CROSS=$(CROSS) is not known; there is only CROSS=arm64)
endif
CXXFLAGS += $(EXTRA)
LDFLAGS += -Wl,--as-needed,--gc-sections
# Tests link the shared libraries. The programs carry theirs inside, so that they run on other distributions, too; they need
# only the C library and ISA-L, which is installed beside them.
LIBS_CORE := -luring -lrocksdb -lisal -lxxhash -lssl -lcrypto -lpthread
LIBS := $(LIBS_CORE) $(if $(SAN),,-ljemalloc)
LINK ?= $(if $(SAN),shared,static)
ifeq ($(LINK),static)
OLD_LIBC := $(O)/obj/tools/package/old_libc.o
# A program must export none of their symbols but jemalloc's: ISA-L would call OpenSSL's gf_mul instead of its own.
archivesOf = $(patsubst -l%,lib%.a,$(1))
hidden = $(addprefix -Wl$(comma)--exclude-libs=,$(call archivesOf,$(filter-out -ljemalloc_pic,$(1))))
static = $(call hidden,$(1) -lstdc++) -Wl,-Bstatic $(1) -Wl,-Bdynamic -lisal -static-libstdc++ -static-libgcc
carried = $(call static,$(1) -luring -lxxhash -lssl -lcrypto)
# A security update of OpenSSL links the programs again.
UPDATED = $(OPENSSL_VERSION)
programLibs = $(call carried,$(1) -lrocksdb -lgflags -lsnappy -lz -lbz2 -llz4 -lzstd -ljemalloc_pic) \
    -Wl,-rpath,'$$ORIGIN/../lib/skua:$$ORIGIN/../../lib/skua'
LIBS_libskua = $(filter-out -lisal,$(call carried,)) -Wl,-z,defs
else
programLibs = $(1) $(LIBS)
LIBS_libskua = $(filter-out -lisal,$(LIBS_CORE))
endif

# --- what is built from what --------------------------------------------------------------------------
# A program is its main file and the libraries of the folders it may know (tests/lint.py checks).
sources = $(sort $(filter-out %/main.cc,$(shell find $(1) -name '*.cc')))
$(foreach l,raft registry shard cdc blocks fuse,$(eval LIB_$(l) := $(call sources,$(l))))
# What every program needs to talk to the registry.
LIB_map    := $(call sources,core/cluster)
# It brings RocksDB, which the mount, the gateway and libskua do without.
LIB_store  := $(call sources,core/store)
LIB_core   := $(filter-out $(LIB_store) $(LIB_map),$(call sources,core))
# The parts of `skua` that handle every row of a cluster, a listing or a mirror, or that measure. They are optimised.
LIB_bulk   := $(addprefix client/admin/,backup/backup_file.cc check/fsck_join.cc check/sorted_records.cc) \
    $(addprefix client/cli/,bench/bench_io_run.cc bench/bench_meta.cc command.cc files/find.cc files/ls.cc) \
    $(addprefix client/tree/snapshots/,changes.cc copy_progress.cc file_copies.cc images.cc mirror.cc restore.cc scratch_rows.cc tree_sync.cc)
LIB_cli    := $(filter-out $(LIB_bulk),$(call sources,client/cli))
LIB_local  := $(call sources,client/local)
LIB_setup  := $(call sources,client/setup)
LIB_mounts := $(call sources,client/host client/mounts)
LIB_keys   := $(addprefix client/admin/,calls.cc keys.cc lookup.cc sentences.cc)
LIB_admin  := $(filter-out $(LIB_bulk) $(LIB_keys),$(call sources,client/admin))
LIB_api    := $(call sources,client/api)
LIB_client := $(filter-out $(foreach l,bulk cli local setup mounts keys admin api,$(LIB_$(l))),$(call sources,client))
LIB_s3protocol := $(call sources,s3/protocol)
LIB_s3     := $(filter-out $(LIB_s3protocol),$(call sources,s3))
LIB_sim    := $(call sources,tests/sim) tests/sim/main.cc tests/common/shard_invariants.cc
LIB_scale  := $(sort $(wildcard tests/scale/*.cc))
PRODUCT := core store map raft registry shard cdc blocks client bulk admin keys mounts setup local cli fuse s3protocol s3
LIBRARIES := $(PRODUCT) api sim scale
UNOPTIMISED := admin keys mounts setup local cli

$(foreach l,core store s3protocol,$(eval HEADER_$(l) := tools/precompiled/core.h))
$(foreach l,map raft registry cdc blocks,$(eval HEADER_$(l) := tools/precompiled/server.h))
$(foreach l,client bulk api fuse s3,$(eval HEADER_$(l) := tools/precompiled/client.h))
$(foreach l,$(UNOPTIMISED),$(eval HEADER_$(l) := tools/precompiled/commands.h))
$(foreach l,sim scale,$(eval HEADER_$(l) := tests/precompiled/simulator.h))
HEADER_shard := tools/precompiled/shard.h

PROGRAMS := skua skua-registry skua-cdc skua-shard skua-blocks skua-fuse skua-s3
USES_skua          := cli local setup admin keys mounts bulk client map store core
USES_skua-registry := registry raft map store core
USES_skua-cdc      := cdc raft map store core
USES_skua-shard    := shard raft map store core
USES_skua-blocks   := blocks map store core
USES_skua-fuse     := fuse mounts client map core
USES_skua-s3       := s3 s3protocol keys client map core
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
all: $(BINARIES) libskua compile_commands.json

include tools/compile.mk
$(eval $(call compiledIn,$(O),$$(CXXFLAGS),$(CXX)))
$(call librariesIn,$(O),$(LIBRARIES))

define program
$(call compiledWith,$(O),$(call objects,$(MAIN_$(1))),$(HEADER_$(firstword $(USES_$(1)))),$(if $(filter cli,$(USES_$(1))),-O0))
$(O)/$(1): $(call linked,$(USES_$(1))) $(call objects,$(MAIN_$(1))) $(OLD_LIBC) $(UPDATED) Makefile
	$$(call step,LINK $$@,1)
	$(Q)$(CXX) $(LDFLAGS) -o $$@ $$(filter %.o,$$^) $$(call programLibs,$(LIBS_$(1)))
endef
$(foreach p,$(PROGRAMS),$(eval $(call program,$(p))))

# A program that loads libskua could replace functions of the system's ISA-L. So libskua has a copy with other names.
$(O)/libskua-isal.so.2 $(O)/isal_calls.o &: tools/package/rename_isal.py | deps-quick
	$(call step,RENAME $(O)/libskua-isal.so.2,1)
	$(Q)python3 $< "$$($(CXX) $(FOR_OTHER) -print-file-name=libisal.so)" $(O)/libskua-isal.so.2 $(O)/isal_calls.s
	$(Q)$(CXX) $(FOR_OTHER) -c $(O)/isal_calls.s -o $(O)/isal_calls.o

# Its threads may run until the process has ended. So it is never unloaded, and destroys nothing at exit (tools/package/no_exit.cc).
# isal_calls.o comes after OpenSSL, which must find its own gf_mul first.
libskua: $(O)/libskua.so.1
$(O)/libskua.so.1: $(call linked,api client map core) $(O)/obj/tools/package/no_exit.o $(OLD_LIBC) client/api/skua.map $(UPDATED) Makefile \
    $(O)/libskua-isal.so.2 $(O)/isal_calls.o
	$(call step,LINK $@,1)
	$(Q)$(CXX) $(LDFLAGS) -shared -o $@ $(filter-out %/isal_calls.o,$(filter %.o,$^)) $(LIBS_libskua) \
	    $(O)/isal_calls.o $(O)/libskua-isal.so.2 -Wl,-rpath,'$$ORIGIN/skua:$$ORIGIN',-Bsymbolic \
	    -Wl,-soname,$(@F),--version-script=client/api/skua.map,-z,nodelete,--wrap=__cxa_atexit
	$(Q)ln -sf $(@F) $(O)/libskua.so

compile_commands.json: Makefile tools/compile_commands.py | deps-quick
	@python3 tools/compile_commands.py '$(CXX) $(CPPFLAGS) $(CXXFLAGS)' > $@

# --- what it needs from Debian -------------------------------------------------------------------------
deps:
	@tools/deps.sh build compile-tests lint test
deps-quick:
	@tools/deps.sh build $(CROSS)
deps-%: | deps-quick
	@tools/deps.sh $*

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
	rm -rf $(INSTALLED)/libexec/skua $(INSTALLED)/share/doc/skua $(INSTALLED)/share/skua $(INSTALLED)/lib/skua
	rm -f $(INSTALLED)/include/skua.h $(addprefix $(INSTALLED)/lib/,libskua.so libskua.so.1 pkgconfig/skua.pc)
ifneq ($(and $(filter dist wheel deb,$(MAKECMDGOALS)),$(CROSS)$(filter shared,$(LINK))),)
$(error packages are made without LINK=shared, SAN and CROSS)
endif
dist: all
	@tools/package/dist.sh $(O) $(VERSION) build
wheel: libskua | deps-wheel
	@SKUA_BUILD=$(abspath $(O)) /usr/bin/python3 -m pip wheel --quiet --no-deps --wheel-dir build . && ls build/skuafs-$(VERSION)-*.whl
deb: all
	@tools/package/deb.sh $(O) $(VERSION) build

format: | deps-lint
	clang-format-19 -i $(shell git ls-files '*.cc' '*.h')
help:
	@sed -n 's/^#   //p' Makefile
clean:
	rm -rf build compile_commands.json

.PHONY: always all libskua deps deps-quick install uninstall dist wheel deb format help clean
.DELETE_ON_ERROR:
