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
$(foreach s,$(UNIT_SOURCES),$(eval $(call unitProgram,$(s)): $(call objects,$(s))))
# What several unit tests share is compiled once.
TEST_SUPPORT := $(O)/tests/libsupport.a
$(TEST_SUPPORT): $(call objects,$(wildcard tests/unit/support/*.cc))
	@mkdir -p $(@D)
	$(Q)rm -f $@ && ar rcs $@ $^
SIM := $(if $(wildcard tests/sim/main.cc),$(O)/tests/skua-sim)
TOOLS := $(patsubst tests/tools/%.cc,$(O)/tests/%,$(wildcard tests/tools/*.cc))
SCALE := $(O)/tests/skua-scale
ALL_LIBS := $(foreach l,s3 s3protocol fuse cli client blocks shard cdc registry raft core,$(O)/lib$(l).a)
SUITES ?=
$(call objects,$(shell find tests -name '*.cc')): | deps-compile-tests

$(UNIT_TESTS): $(TEST_SUPPORT) $(ALL_LIBS)
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LINK $@")
	$(Q)$(CXX) $(LDFLAGS) -o $@ $(filter %.o,$^) $(TEST_SUPPORT) -Wl,--start-group $(ALL_LIBS) -Wl,--end-group -lfuse3 -lpugixml -lcpp-httplib -lgtest -lgtest_main $(LIBS)
$(O)/tests/skua-sim: $(call libraryObjects,sim) $(filter-out %/libs3.a %/libs3protocol.a %/libfuse.a %/libcli.a,$(ALL_LIBS))
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LINK $@")
	$(Q)$(CXX) $(LDFLAGS) -o $@ $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(LIBS)
$(SCALE): $(call libraryObjects,scale) $(ALL_LIBS)
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LINK $@")
	$(Q)$(CXX) $(LDFLAGS) -o $@ $(filter %.o,$^) -Wl,--start-group $(ALL_LIBS) -Wl,--end-group $(LIBS)
$(O)/tests/%: $(O)/obj/tests/tools/%.o $(ALL_LIBS)
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LINK $@")
	$(Q)$(CXX) $(LDFLAGS) -o $@ $< -Wl,--start-group $(ALL_LIBS) -Wl,--end-group $(LIBS)

# Fuzz targets are a flavour of their own: everything they link is instrumented.
FUZZ_O := build/fuzz
FUZZ_TARGETS := $(patsubst tests/fuzz/%.cc,%,$(wildcard tests/fuzz/*_fuzz.cc))
FUZZ_LIBS := $(foreach l,s3protocol blocks shard cdc registry raft core,$(FUZZ_O)/lib$(l).a)
FUZZ_FLAGS := -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -DSKUA_SANITIZED -O1
ifeq ($(O),$(FUZZ_O))
fuzz-binaries: $(foreach t,$(FUZZ_TARGETS),$(O)/tests/fuzz/$(t))
$(O)/tests/fuzz/%: $(O)/obj/tests/fuzz/%.o $(FUZZ_LIBS)
	@mkdir -p $(@D)
	$(if $(V),,@echo "  LINK $@")
	$(Q)$(CXX) -fuse-ld=lld-19 -fsanitize=fuzzer,address,undefined -o $@ $< -Wl,--start-group $(FUZZ_LIBS) -Wl,--end-group -lpugixml $(LIBS_CORE)
else
fuzz-binaries:
	+@$(MAKE) --no-print-directory O=$(FUZZ_O) CXX=clang++-19 EXTRA='$(FUZZ_FLAGS)' fuzz-binaries
endif

test-binaries: all $(UNIT_TESTS) $(SIM) $(SCALE) $(TOOLS)

# Programs that only tests use. `make` alone does not install them.
test-tools: deps

# Each suite may be run alone: make test SUITES=unit,cluster
test: test-tools test-binaries $(if $(SAN),,fuzz-binaries)
	@python3 tests/run.py --build $(O) $(if $(SUITES),--suites "$(SUITES)") $(if $(SAN),--sanitized) $(if $(filter thread,$(SAN)),--threads)
# These build what they compare this tree with, need its programs only, and are not repeated with sanitizers.
WITH_OTHERS := mutations upgrade
USUAL := $(if $(SUITES),$(filter-out $(WITH_OTHERS),$(subst $(comma), ,$(SUITES))),all)
test-long: test-tools all $(if $(USUAL),test-binaries fuzz-binaries)
	@tools/deps.sh compile-tests test long
	@python3 tests/run.py --build $(O) --long $(if $(SUITES),--suites "$(SUITES)")
ifneq ($(USUAL),)
	+@$(MAKE) --no-print-directory SAN=address,undefined test
	+@$(MAKE) --no-print-directory SAN=thread test
endif

SEED ?= 1
RUNS ?= $(if $(TRACE),1,20)
sim: $(SIM)
	$(if $(SIM),,@echo "there is no simulator yet: docs/status.md" >&2; exit 1)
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
	$(O)/tests/protocol > docs/protocol.md
lint: | deps-lint
	@python3 tests/lint.py
	@clang-format-19 --dry-run -Werror $$(git ls-files '*.cc' '*.h')
	@python3 tests/new_files.py

.PHONY: test test-tools test-long test-binaries fuzz-binaries sim demo bench bench-record bench-rig scale lint protocol
