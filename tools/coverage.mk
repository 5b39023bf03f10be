# Measures which lines the tests run, also in the nodes and commands that they start. A killed process reports nothing.

.PHONY: coverage

coverage: export PATH := $(abspath $(BIN)):$(PATH)
coverage: export COVERAGE_FILE := $(CURDIR)/build/coverage/lines
# Only the sources report their lines.
coverage: export RAFTKAFKA_COMPILED := 0
coverage: export RAFTKAFKA_RAFT_SEEDS ?= 2
coverage: export RAFTKAFKA_EXAMPLES ?= 0.1
# LEVEL=core,long and PYTEST_ARGS select other tests than those of `make test`.
coverage: $(VENV)/.installed-coverage ## the lines that the tests run, in build/coverage
	@rm -rf build/coverage
	@mkdir -p build/coverage
	@status=0; \
	coverage run -m pytest --level $(or $(LEVEL),core) --timeout 600 $(PARALLEL) $(PYTEST_ARGS) || status=$$?; \
	coverage combine --quiet; \
	coverage html --quiet --directory build/coverage/html; \
	echo "$$(coverage report --format total)% of lines and branches, see build/coverage/html/index.html"; \
	exit $$status
