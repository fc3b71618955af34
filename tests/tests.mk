# Tests: how they are built and run. Included by the Makefile.
#
# tests/unit/*/X_test.cc GoogleTest, one binary each           tests/fuzz/X_fuzz.cc   libFuzzer, clang only
# tests/sim              the simulator                          tests/bench/X_bench.cc Google Benchmark
# tests/scale            the simulation of a large cluster
# tests/model            SPIN models
# tests/*/X_test.py      Python, against the tree or real processes (tests/harness.py)
# tests/upgrade          the previous release beside this tree (make test-long)
UNIT_SOURCES := $(sort $(shell find tests/unit -name '*_test.cc'))
unitProgram = $(O)/tests/unit/$(basename $(notdir $(1)))
UNIT_TESTS := $(foreach s,$(UNIT_SOURCES),$(call unitProgram,$(s)))
SUPPORT_SOURCES := $(wildcard tests/unit/support/*.cc tests/common/*.cc)
TOOL_SOURCES := $(wildcard tests/tools/*.cc)
SIM := $(O)/tests/skua-sim
SCALE := $(O)/tests/skua-scale
toolPrograms = $(patsubst tests/tools/%.cc,$(O)/tests/%,$(1))
# The tests run these tools. The others measure, and `make check` builds them.
TEST_TOOL_SOURCES := $(addprefix tests/tools/,block_refs.cc protocol.cc vfs_calls.cc)
TEST_TOOLS := $(call toolPrograms,$(TEST_TOOL_SOURCES))
MEASURING_TOOLS := $(call toolPrograms,$(filter-out $(TEST_TOOL_SOURCES),$(TOOL_SOURCES)))
SUITES ?=
$(call objects,$(shell find tests -name '*.cc')): | deps-compile-tests
$(foreach h,$(wildcard tests/precompiled/*_tests.h),$(O)/precompiled/O0/$(h).gch): | deps-compile-tests

# The tests' own code is not optimised. They share the product as one library, which calls its own copies of inline functions.
unoptimisedTests = $(eval $(call compiledWith,$(O),$(call objects,$(1)),$(2),-O0))
CORE_TESTS := $(filter tests/unit/core/% tests/unit/s3/%,$(UNIT_SOURCES))
CLIENT_TESTS := $(filter tests/unit/client/% tests/unit/fuse/%,$(UNIT_SOURCES)) tests/unit/support/client_world.cc \
    tests/tools/block_refs.cc tests/tools/protocol.cc
BUSY_SUPPORT := $(wildcard tests/unit/support/group_world*.cc tests/common/*.cc) tests/unit/support/seeded_bytes.cc # These compute much, so they are optimised.
$(call unoptimisedTests,$(CORE_TESTS),tests/precompiled/core_tests.h)
$(call unoptimisedTests,$(CLIENT_TESTS),tests/precompiled/client_tests.h)
$(call unoptimisedTests,$(filter-out $(CORE_TESTS) $(CLIENT_TESTS) $(BUSY_SUPPORT),$(UNIT_SOURCES) $(SUPPORT_SOURCES)),tests/precompiled/server_tests.h)
$(eval $(call compiledWith,$(O),$(call objects,tests/tools/vfs_calls.cc),$(HEADER_client)))
TEST_LIBS := -lfuse3 -lpugixml $(LIBS)
PRODUCT_LIBRARY := $(O)/tests/libproduct.so
$(PRODUCT_LIBRARY): $(call linked,$(PRODUCT))
	$(call step,LINK $@,1)
	@mkdir -p $(@D)
	$(Q)$(CXX) $(LDFLAGS) -shared -Wl,-Bsymbolic-functions,-soname,$(@F) -o $@ $(filter %.o,$^) $(filter-out -ljemalloc,$(TEST_LIBS))
TEST_SUPPORT := $(O)/tests/libsupport.a
$(TEST_SUPPORT): $(call objects,$(SUPPORT_SOURCES))
	@mkdir -p $(@D)
	$(Q)rm -f $@ && ar rcs $@ $^

# $(call linkTest,LIBRARIES)
define linkTest
$(call step,LINK $@,0.3)
@mkdir -p $(@D)
$(Q)$(CXX) $(LDFLAGS) -o $@ $(filter %.o %.a %.so,$^) $(1) $(TEST_LIBS)
endef
WITH_PRODUCT := $(PRODUCT_LIBRARY) -Wl,-rpath,'$$ORIGIN:$$ORIGIN/..'
$(foreach s,$(UNIT_SOURCES),$(eval $(call unitProgram,$(s)): $(call objects,$(s)) $(TEST_SUPPORT)))
$(UNIT_TESTS): | $(PRODUCT_LIBRARY)
	$(call linkTest,$(WITH_PRODUCT) -lcpp-httplib -lgtest -lgtest_main)
$(TEST_TOOLS): $(O)/tests/%: $(O)/obj/tests/tools/%.o | $(PRODUCT_LIBRARY)
	$(call linkTest,$(WITH_PRODUCT))
COMMANDS := bulk admin mounts setup local cli # The mirror is among them.
SERVERS_AND_CLIENT := keys client blocks shard cdc registry raft map store core
$(MEASURING_TOOLS): $(O)/tests/%: $(O)/obj/tests/tools/%.o $(call linked,$(SERVERS_AND_CLIENT))
	$(call linkTest)
# It runs a tenth faster with its libraries inside.
$(SIM): private TEST_LIBS = $(call programLibs,)
$(SIM): $(call linked,sim $(SERVERS_AND_CLIENT) $(COMMANDS)) Makefile
	$(call linkTest)
$(SCALE): $(call linked,scale $(SERVERS_AND_CLIENT))
	$(call linkTest)

# Fuzz targets are a flavour of their own: everything they link is instrumented.
FUZZ_O := build/fuzz
FUZZ_SOURCES := $(wildcard tests/fuzz/*_fuzz.cc)
FUZZ_TARGETS := $(FUZZ_SOURCES:%.cc=$(FUZZ_O)/%)
FUZZED := s3protocol blocks shard cdc registry raft map store core
FUZZ_FLAGS := $(LANGUAGE_FLAGS) -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -DSKUA_SANITIZED -O0 \
    -fsanitize-coverage-ignorelist=tests/fuzz/uncovered.txt
$(eval $(call compiledIn,$(FUZZ_O),$$(FUZZ_FLAGS),clang++-19))
$(call librariesIn,$(FUZZ_O),$(FUZZED))
$(eval $(call compiledWith,$(FUZZ_O),$(FUZZ_SOURCES:%.cc=$(FUZZ_O)/obj/%.o),$(HEADER_raft)))
$(FUZZ_SOURCES:%.cc=$(FUZZ_O)/obj/%.o): | deps-compile-tests
$(FUZZ_TARGETS): $(FUZZ_O)/%: $(FUZZ_O)/obj/%.o $(call objectsIn,$(FUZZ_O),$(FUZZED)) $(call unitLists,$(FUZZED))
	$(call step,LINK $@,2)
	@mkdir -p $(@D)
	$(Q)$(CXX) -fuse-ld=lld-19 -fsanitize=fuzzer,address,undefined -Wl,--as-needed,--gc-sections -o $@ $(filter %.o,$^) -lpugixml $(LIBS_CORE)
fuzz-binaries: $(FUZZ_TARGETS)

# The simulators have one thread, so ThreadSanitizer has nothing to find in them.
test-binaries: all $(if $(filter thread,$(SAN)),,$(SIM) $(SCALE)) $(UNIT_TESTS) $(TEST_TOOLS)
measuring-tools: $(MEASURING_TOOLS)

# Programs that only tests use. `make` alone does not install them.
test-tools: deps

# Each suite may be run alone: make test SUITES=unit,cluster
test: test-tools test-binaries $(if $(SAN),,fuzz-binaries)
	@python3 tests/run.py --build $(O) $(if $(SUITES),--suites "$(SUITES)") $(if $(SAN),--sanitized) $(if $(filter thread,$(SAN)),--threads)
# These build what they compare this tree with, need its programs only, and are not repeated with sanitizers.
WITH_OTHERS := mutations upgrade
USUAL := $(filter-out $(WITH_OTHERS),$(subst $(comma), ,$(SUITES)))
# It calls make for each part, with as many jobs as fit.
IN_PARTS := MAKEFLAGS= MAKELEVEL= exec python3 tests/check.py
ifneq ($(and $(SUITES),$(PARTS)$(filter check,$(MAKECMDGOALS))),)
$(error SUITES does not go with PARTS or with `make check`; choose with PARTS alone, which docs/internals/testing.md lists)
endif
ifeq ($(SUITES),)
test-long: test-tools | deps-long
	@$(IN_PARTS) --long $(PARTS)
else
test-long: test-tools all $(if $(USUAL),test-binaries fuzz-binaries) | deps-long
	@python3 tests/run.py --build $(O) --long --suites "$(SUITES)"
ifneq ($(USUAL),)
	+@$(MAKE) --no-print-directory SAN=address,undefined test
	+@$(MAKE) --no-print-directory SAN=thread test
endif
endif

check: test-tools
	@$(IN_PARTS) $(PARTS)

SEED ?= 1
RUNS ?= $(if $(TRACE),1,20)
sim: $(SIM)
	@$(SIM) --seed $(SEED) --runs $(RUNS) $(if $(TRACE),--trace) $(FLAGS)

demo: all
	@tools/demo.sh
BENCH_TOOLS := $(SIM) $(O)/tests/many_keys $(O)/tests/apply_measure
bench: all $(BENCH_TOOLS)
	@tools/deps.sh compile-tests test long
	@python3 tests/bench/bench.py --build $(O)
bench-record: all $(BENCH_TOOLS)
	@tools/deps.sh compile-tests test long
	@python3 tests/bench/bench.py --build $(O) --record
bench-rig: all
	@python3 tests/rig/bench.py --build $(O) $(if $(RECORD),--record) $(PARTS)
scale: $(SCALE)
	@python3 tests/scale/scale.py --build $(O) $(if $(RECORD),--record)
protocol: $(O)/tests/protocol
	$(O)/tests/protocol > docs/reference/protocol.md
# All generated pages but the benchmarks. It starts a local cluster for some seconds.
reference: all protocol
	SKUA_BUILD=$(abspath $(O)) python3 tests/tools/reference.py
lint: | deps-lint
	@python3 tests/lint.py
	@clang-format-19 --dry-run -Werror $$(git ls-files '*.cc' '*.h')
	@python3 tests/new_files.py

.PHONY: check test test-tools test-long test-binaries measuring-tools fuzz-binaries sim demo bench bench-record bench-rig scale lint protocol reference
