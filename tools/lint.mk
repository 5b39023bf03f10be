# Linters and formatters. .pre-commit-config.yaml calls the same targets.

LINTS := lint-python lint-c lint-js lint-shell lint-workflows
.PHONY: lint linters format $(LINTS)

C_FILES := $(shell find raftkafka benchmarks tests -name '*.[ch]')
SHELL_SCRIPTS = $(shell grep -rlIE '^\#!.*[/ ](ba)?sh$$' --exclude='*.md' .ci deploy ops tools)

$(LINTS) format: export PATH := $(CURDIR)/.tools/lint/bin:$(PATH)
# Runs the program $(1), or says that it is missing.
linter = command -v $(1) >/dev/null || { echo "$(1) is missing: install it, or install micromamba so that make fetches it" >&2; exit 1; }; $(1)

# It needs micromamba, except for `make lint-python`.
lint: $(LINTS) ## check style, types and layers, in all languages

linters: $(VENV)/.installed-dev .tools/lint

format: linters ## format the Python and C code
	@$(BIN)/ruff check --quiet --select I --fix-only .
	@$(BIN)/ruff format .
	@$(call linter,clang-format) -i $(C_FILES)

lint-python: $(VENV)/.installed-dev $(VENV)/.installed-docs
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports

lint-c: .tools/lint $(patsubst %.c,build/lint/%.s,$(filter %.c,$(C_FILES)))
	@$(call linter,clang-format) --dry-run --Werror $(C_FILES)

# The package's only C is the checksum, which a program of the tests includes.
# Some warnings come from the optimizer, so a syntax check is not enough.
build/lint/%.s: %.c $(filter %.h,$(C_FILES)) tools/lint.mk
	@mkdir -p $(@D)
	@$(CC) -std=gnu23 -S -O2 -Wall -Wextra -Werror -Iraftkafka -o $@ $<

lint-js: .tools/lint
	@$(call linter,biome) lint --error-on-warnings raftkafka/console/static

lint-shell: .tools/lint
	@$(call linter,shellcheck) --source-path=SCRIPTDIR $(SHELL_SCRIPTS)

lint-workflows: .tools/lint
	@$(call linter,actionlint) .github/workflows/*.yml
