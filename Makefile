# The commands for building, testing and trying raftkafka. `make help` lists the targets for every day,
# and `make help-checks` the larger checks.
#
# PYTHON=/path/to/python3.15 chooses the interpreter, LOG=/path/to/file the log of the demo, HOLD=1 leaves
# its nodes running until Ctrl-C.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help

NEW_ENOUGH := import sys; sys.exit(sys.version_info < (3, 15))
PYTHON ?= $(shell for candidate in python3 python3.15; do \
	"$$candidate" -c '$(NEW_ENOUGH)' 2>/dev/null && { echo "$$candidate"; break; }; done)

VENV := .venv
BIN := $(VENV)/bin
# On a terminal pip shows what it downloads.
PIP := $(BIN)/python -m pip --disable-pip-version-check $(shell test -t 2 || echo --quiet)

CHECKS := tools/checks.mk tools/conformance.mk
include tools/install.mk tools/lint.mk tools/coverage.mk

.PHONY: help help-checks demo test ci-parts nightly release-check bench docs dist wheels clean distclean

# Prints the targets of the files $(1) that have a comment after two hashes.
list = sed -n 's/^\([a-z-]*\):[^\#]*\#\# \(.*\)/  make \1\t\2/p' $(1) | sort | expand -t $(2)

help:
	@$(call list,$(filter-out $(CHECKS),$(MAKEFILE_LIST)),22)
	@echo; echo "CONTRIBUTING.md explains these targets and their variables."

help-checks: ## list the larger checks, one at a time
	@$(call list,$(CHECKS),26)
	@echo "tests/features.md and docs/internals/verification.md explain them."

demo: $(VENV)/.installed ## three nodes, a real log and one kill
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
		elif [ $$status -eq 5 ]; then \
			echo "No test was selected. $(BIN)/pytest PATH runs the tests of all levels."; \
		fi; \
		exit $$status; }
endef

# One process more than there are cores: tests also wait for disks and time-outs.
PARALLEL := -n $(shell expr $$(getconf _NPROCESSORS_ONLN) + 1) --dist worksteal --durations=15 --durations-min=3

# `make test` runs a fraction of the seeds and examples of `make test-all`.
# Rewriting assertions doubles the first collection. The second run explains a failed one.
test: export RAFTKAFKA_RAFT_SEEDS ?= 2
test: export RAFTKAFKA_EXAMPLES ?= 0.1
test: $(VENV)/.installed-test ## the core tests, in random order
	$(call pytest,--level core,$(PARALLEL) --assert plain)

# These use the definitions above.
include $(CHECKS)

# The parts run side by side, so install first what several of them use.
# As root. PARTS="name ..." selects parts.
ci-parts: $(VENV)/.installed-dev $(VENV)/.installed-docs $(VENV)/.installed-browser ## what .ci/run runs after `make test`; PARTS selects some
	@$(BIN)/python -m tools.checks ci $(PARTS)

# As root. Both resume an unfinished run. PARTS="name ..." selects parts.
nightly: $(VENV)/.installed-dev $(VENV)/.installed-docs $(VENV)/.installed-browser ## the searches with fresh seeds
	@bash .ci/prepare release
	@$(BIN)/python -m tools.checks nightly $(PARTS)

release-check: $(VENV)/.installed-dev $(VENV)/.installed-docs $(VENV)/.installed-browser ## the gates, with fixed seeds
	@bash .ci/prepare release
	@$(BIN)/python -m tools.checks release $(PARTS)

# Start afresh: Sphinx does not check the links of an unchanged page again, and keeps the files of removed pages.
docs: $(VENV)/.installed-docs ## the manual as a site, in build/docs/html
	@rm -rf build/docs
	@$(BIN)/python -m sphinx --quiet --fail-on-warning --conf-dir tools/site --doctree-dir build/docs/cache . build/docs/html
	@echo "open build/docs/html/index.html"

bench: $(VENV)/.installed ## throughput and latency on this machine
	@$(BIN)/python -m benchmarks

dist: $(VENV)/.installed ## an archive for machines without a registry, in dist/
	@$(BIN)/python deploy/dist.py

wheels: $(VENV)/.installed-wheels ## a manylinux wheel with a smoke test, in dist/wheels
	@$(BIN)/python -m deploy.wheels

clean: ## remove build output and caches, but keep .venv
	@rm -rf .demo .pytest_cache .mypy_cache .ruff_cache .import_linter_cache .hypothesis build dist
	@find . -path ./$(VENV) -prune -o -path ./.pythons -prune -o -path ./.tools -prune -o -name __pycache__ -type d -print0 | xargs -0 rm -rf

distclean: clean ## also remove .venv and the fetched programs
	@rm -rf $(VENV) .pythons .tools
