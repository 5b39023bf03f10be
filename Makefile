# The commands for building, testing and trying raftkafka. `make help` lists the targets.
#
# PYTHON=/path/to/python3.12 chooses the interpreter, LOG=/path/to/file the log of the demo, HOLD=1 leaves
# its nodes running until Ctrl-C.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help

# Use the first interpreter that is new enough. Prefer the system's if it can create environments and compile modules:
# distributions build it with optimizations, and a pyenv build takes about 50% longer.
NEW_ENOUGH := import sys; sys.exit(sys.version_info < (3, 11))
COMPLETE := import ensurepip, os, sysconfig; os.stat(sysconfig.get_path("include") + "/Python.h")
PYTHON ?= $(shell if /usr/bin/python3 -c '$(COMPLETE); $(NEW_ENOUGH)' 2>/dev/null; then echo /usr/bin/python3; else \
	for candidate in python3 python3.15 python3.14 python3.13 python3.12 python3.11; do \
	"$$candidate" -c '$(NEW_ENOUGH)' 2>/dev/null && { echo "$$candidate"; break; }; done; fi)

VENV := .venv
BIN := $(VENV)/bin
# On a terminal pip shows what it downloads.
PIP := $(BIN)/python -m pip --disable-pip-version-check $(shell test -t 2 || echo --quiet)
# If Chromium is installed, also install Playwright (51 MB), so that `make test` includes the core browser tests.
CHROMIUM := $(shell command -v chromium || command -v chromium-browser)
COMMA := ,

.PHONY: help demo test test-all test-console lint conformance conformance-jars conformance-clients conformance-programs conformance-kazoo histories bench sim sim-bugs sim-bugs-broker sim-bugs-others sim-raft fuzz fuzz-compiled chaos test-alerts test-runbooks test-systemd test-containers test-chart test-upgrade test-pythons wheels dist clean distclean install

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):[^#]*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 26

demo: $(VENV)/.installed ## three nodes, a real log, one kill; LOG=file chooses the log, HOLD=1 leaves the nodes up
	@$(BIN)/rk demo $(if $(LOG),--log "$(LOG)") $(if $(HOLD),--hold)

# Allow cached bytecode: a test run starts hundreds of processes.
unexport PYTHONDONTWRITEBYTECODE

# $(1) selects the tests; $(2) applies to the first run only. The second run is diagnostic: the target fails either way.
define pytest
	@$(BIN)/python -m pytest $(1) $(2) $(PYTEST_ARGS) || { \
		status=$$?; \
		if [ $$status -eq 1 ]; then \
			echo; echo "Tests failed. They run once more, in one process, to tell flaky tests from broken ones:"; \
			if $(BIN)/python -m pytest $(1) --last-failed --last-failed-no-failures none --maxfail 5 $(PYTEST_ARGS); \
			then echo "flaky: fix it. The tests above failed in the first run and passed in the second."; fi; \
		fi; \
		exit $$status; }
endef

# One process more than there are cores: tests also wait for disks and time-outs.
PARALLEL := -n $(shell expr $$(getconf _NPROCESSORS_ONLN) + 1) --dist worksteal --durations=15 --durations-min=3

# `make test` runs a fraction of the seeds and examples of `make test-all`.
test: export RAFTKAFKA_RAFT_SEEDS ?= 2
test: export RAFTKAFKA_EXAMPLES ?= 0.1
test: $(VENV)/.installed-dev lint ## style, types, layers, then the tests that guard each promise, in random order
	$(call pytest,-m "not long and not release",$(PARALLEL))

test-all: $(VENV)/.installed-dev lint ## like `make test`, including the tests marked `long`
	$(call pytest,,$(PARALLEL))

test-console: $(VENV)/.installed-dev ## every flow of the console in Chromium; screenshots in tests/console/screenshots
	@$(PIP) install --editable '.[dev,browser]'
	$(call pytest,tests/console tests/unit/console)

lint: $(VENV)/.installed-dev ## style, types and the layers
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports

# To run a part, name its tests and what they need: make conformance TESTS=tests/conformance/test_kcat.py NEEDS=
TESTS := tests/conformance
NEEDS := conformance-jars conformance-clients conformance-programs

conformance: $(VENV)/.installed-dev $(NEEDS) ## Kafka's tools, clients and programs, and ZooKeeper; needs Java 17, Maven, Go and Node
	$(call pytest,$(TESTS))

MAVEN := mvn --quiet --batch-mode
# The directories in .conformance, and the projects that list their jars.
JARS := jars-kafka-4.4 jars-kafka-2.8 jars-kafka-2.4 jars-mirror-4.3 jars-streams-3.9
jars-kafka-4.4: tests/conformance/pom.xml
jars-kafka-2.8: tests/conformance/zookeeper/pom.xml
jars-kafka-2.4: tests/conformance/quickstart/pom.xml
jars-mirror-4.3: tests/conformance/mirror/pom.xml
jars-streams-3.9: tests/conformance/streams/pom.xml
CLIENTS := clients-sample clients-java clients-python clients-go
.PHONY: $(JARS) $(CLIENTS)

conformance-jars: $(JARS)
$(JARS): jars-%:
	@$(MAVEN) --file $(filter %pom.xml,$^) dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$(CURDIR)/.conformance/$*"

conformance-clients: $(CLIENTS)
$(CLIENTS): clients-%: $(VENV)/.installed-dev
	@$(BIN)/python -m tests.conformance.client_releases $*

conformance-programs:
	@$(MAVEN) --file tests/conformance/programs/pom.xml dependency:copy-dependencies -Djars="$(CURDIR)/.conformance/programs"

histories: $(VENV)/.installed-dev jars-kafka-4.4 ## the same random requests to a node and to Apache Kafka; SEEDS=n, WITH_RIGHTS=n, FIRST=n; needs Java 17
	@$(BIN)/python -m tests.histories --first $(or $(FIRST),1) --count $(or $(SEEDS),200)
	@$(BIN)/python -m tests.histories --first $(or $(FIRST),1) --count $(or $(WITH_RIGHTS),200) --rights

# Kazoo's package includes its tests. They need objgraph, which is not one of our requirements. Tests that need
# other packages are skipped.
conformance-kazoo: $(VENV)/.installed-dev ## kazoo's own tests against the ZooKeeper ports of three nodes
	@$(PIP) install objgraph
	@RAFTKAFKA_SKIPS= $(BIN)/python -m pytest -q -rfEs -p tests.conformance.kazoo_cluster -p no:randomly -W default --timeout 60 -c /dev/null --rootdir $(VENV) --pyargs kazoo.tests

bench: $(VENV)/.installed ## throughput and latency on this machine
	@$(BIN)/python -m benchmarks

sim: $(VENV)/.installed-dev ## the cluster in a simulator; SEED=n replays one, SEEDS=n JOBS=m run many, SCENARIO=transactions, upkeep, groups, shares, links or containment, REPORT=file counts them
	@$(BIN)/python -m tests.simulation $(if $(SEED),--seed $(SEED),--seeds $(or $(SEEDS),20) --first $(or $(FIRST),1) --jobs $(or $(JOBS),1)) \
		$(if $(SECONDS_OF_FAULTS),--seconds $(SECONDS_OF_FAULTS)) $(if $(FAULTS),--faults $(FAULTS)) $(if $(WITHOUT),--without $(WITHOUT)) \
		$(if $(SCENARIO),--scenario $(SCENARIO)) $(if $(STORY),--story $(STORY)) $(if $(REPORT),--report $(REPORT))

sim-bugs: sim-bugs-broker sim-bugs-others ## the simulator finds every deliberate bug; JOBS=m

sim-bugs-broker: $(VENV)/.installed-dev
	@$(BIN)/python -m tests.simulation.mutation_table --seeds 1000 --jobs $(or $(JOBS),1)

sim-bugs-others: $(VENV)/.installed-dev
	@$(BIN)/python -m tests.simulation.zookeeper_mutations --jobs $(or $(JOBS),1)
	@$(BIN)/python -m tests.simulation.transactions.mutations --jobs $(or $(JOBS),1)
	@$(BIN)/python -m tests.simulation.upkeep.mutations --jobs $(or $(JOBS),1)
	@$(BIN)/python -m tests.simulation.consumer_groups.mutations --jobs $(or $(JOBS),1)
	@$(BIN)/python -m tests.simulation.shares.mutations --jobs $(or $(JOBS),1)
	@$(BIN)/python -m tests.simulation.links.mutations --jobs $(or $(JOBS),1)
	@$(BIN)/python -m tests.simulation.containment.mutations --jobs $(or $(JOBS),1)

sim-raft: $(VENV)/.installed-dev ## Raft alone in a simulator; SEEDS=n, and half as many with voter changes; FIRST=n
	@RAFTKAFKA_RAFT_SEEDS=$(or $(SEEDS),100) RAFTKAFKA_RAFT_FIRST_SEED=$(or $(FIRST),0) $(BIN)/python -m pytest -q -n auto tests/simulation/raft/test_faults.py

fuzz: $(VENV)/.installed-dev ## mutated frames of Kafka's and ZooKeeper's protocols; FRAMES=n of each, SEED=n
	@$(BIN)/python -m tests.fuzz.kafka --frames $(or $(FRAMES),1000000) --seed $(or $(SEED),1)
	@$(BIN)/python -m tests.fuzz.records --sections 200000 --seed $(or $(SEED),1)
	@$(BIN)/python -m tests.fuzz.sifting --logs 50000 --seed $(or $(SEED),1)
	@$(BIN)/python -m tests.fuzz.zookeeper --frames $(or $(FRAMES),1000000) --seed $(or $(SEED),1)

fuzz-compiled: $(VENV)/.installed-dev ## the C code under libFuzzer and sanitizers; SECONDS=n of processor time, SEED=n; needs clang
	@$(BIN)/python -m tests.fuzz.compiled --seconds $(or $(SECONDS),120) --seed $(or $(SEED),1)

chaos: $(VENV)/.installed-dev ## real processes under faults; SECONDS_OF_FAULTS=n each, ROUNDS=n per kind; some kinds need root
	@$(BIN)/python -m tests.chaos.run --rounds $(or $(ROUNDS),3) --seconds $(or $(SECONDS_OF_FAULTS),30) --first $(or $(FIRST),1) \
		$(if $(KINDS),--kinds $(KINDS))

dist: $(VENV)/.installed ## an archive of wheels, units and install.sh for machines without a registry, in dist/
	@$(BIN)/python deploy/dist.py

wheels: $(VENV)/.installed ## build and smoke-test a manylinux wheel per interpreter, in dist/wheels; PYTHONS="3.12 3.14" selects some
	@$(PIP) install 'auditwheel>=6.3' patchelf
	@$(BIN)/python -m deploy.wheels $(PYTHONS)

test-pythons: $(VENV)/.installed ## a core of the tests on every available Python from 3.11 on; PYTHONS="3.12 3.14t" selects some
	@$(BIN)/python -m tests.platforms.pythons $(PYTHONS)

test-alerts: $(VENV)/.installed-dev ## break a cluster so that each alert fires and resolves; ALERTS="..." selects some
	@$(BIN)/python -m tests.alerts.run $(ALERTS)

test-runbooks: $(VENV)/.installed-dev jars-kafka-4.4 jars-mirror-4.3 ## every command of every page in ops/runbooks, against clusters of real processes; needs Java 17
	$(call pytest,tests/runbooks,$(PARALLEL))

test-upgrade: $(VENV)/.installed-dev ## a rolling upgrade from the first and the previous release and back, with clients running
	$(call pytest,tests/compatibility/test_upgrade*.py)

test-systemd: $(VENV)/.installed-dev ## the units under a real systemd in a container, as root; TRANSCRIPT=file records the run
	@$(BIN)/python -m tests.systemd $(if $(TRANSCRIPT),--transcript "$(TRANSCRIPT)")

test-containers: $(VENV)/.installed-dev .tools/compose ## build the image and run it under runc, as root; prints its size and start time
	$(call pytest,tests/containers)
	@$(BIN)/python -m tests.containers.start_time

test-chart: $(VENV)/.installed-dev .tools/kubernetes ## the Helm chart against a real API server, and its pods in namespaces, as root
	$(call pytest,tests/chart)

# Programs that Debian lacks or has in an old version. Without micromamba, the tests look for them on the PATH.
test-containers test-chart: export PATH := $(PATH):$(CURDIR)/.tools/compose/bin:$(CURDIR)/.tools/kubernetes/bin
.tools/compose: PACKAGES := docker-compose
.tools/kubernetes: PACKAGES := kubernetes-helm kubernetes-server kubernetes-client etcd
.tools/compose .tools/kubernetes:
	@if command -v micromamba >/dev/null; then micromamba create --quiet --yes --prefix "$(CURDIR)/$@" --channel conda-forge $(PACKAGES); \
	else echo "micromamba is not installed, so these must be on the PATH: $(PACKAGES)" >&2; fi

install: $(VENV)/.installed ## create .venv and install rk into it

clean: ## remove build output and caches, but keep .venv
	@rm -rf .demo .pytest_cache .mypy_cache .ruff_cache .import_linter_cache .hypothesis build dist
	@find . -path ./$(VENV) -prune -o -path ./.pythons -prune -o -path ./.tools -prune -o -name __pycache__ -type d -print0 | xargs -0 rm -rf

distclean: clean ## also remove .venv, the interpreters in .pythons and the programs in .tools
	@rm -rf $(VENV) .pythons .tools

# The target is a stamp file, because a directory's mtime changes whenever a file is added to it.
$(VENV)/.installed: pyproject.toml setup.py $(wildcard raftkafka/*/_*.[ch] raftkafka/*/*/_*.[ch]) | $(VENV)/bin/pip
	@echo "installing raftkafka into $(VENV)"
	@$(PIP) install --editable .
	@touch $@

$(VENV)/.installed-dev: pyproject.toml setup.py $(wildcard raftkafka/*/_*.[ch] raftkafka/*/*/_*.[ch]) | $(VENV)/bin/pip
	@echo "installing raftkafka and its test dependencies into $(VENV)"
	@$(PIP) install --editable '.[dev$(if $(CHROMIUM),$(COMMA)browser)]'
	@touch $@ $(VENV)/.installed

$(VENV)/bin/pip:
	@if [ -z "$(PYTHON)" ]; then \
		echo "raftkafka needs Python 3.11 or newer and found none on the PATH." >&2; \
		echo "On Debian 12: apt install python3 python3-venv. Elsewhere: make PYTHON=/path/to/python3.12 ..." >&2; \
		exit 1; \
	fi
	@if ! "$(PYTHON)" -c 'import sys; sys.exit(sys.version_info < (3, 11))'; then \
		echo "$(PYTHON) is too old or missing: raftkafka needs Python 3.11 or newer." >&2; \
		exit 1; \
	fi
	@if ! "$(PYTHON)" -c 'import ensurepip, venv' 2>/dev/null; then \
		version=$$("$(PYTHON)" -c 'import sys; print("%d.%d" % sys.version_info[:2])'); \
		echo "$(PYTHON) cannot make virtual environments here." >&2; \
		echo "On Debian and Ubuntu: apt install python3-venv python3-pip (or python$$version-venv)." >&2; \
		exit 1; \
	fi
	@"$(PYTHON)" -m venv $(VENV)
