# The checks of `make lint`. Each runs if a file of its kind has changed.
repos:
  - repo: local
    hooks:
      - id: lint-python
        name: Python style, types and layers
        entry: make lint-python
        language: system
        pass_filenames: false
        types_or: [python, pyi, toml]
      - id: lint-c
        name: C warnings and layout
        entry: make lint-c
        language: system
        pass_filenames: false
        types: [c]
      - id: lint-js
        name: the console's JavaScript
        entry: make lint-js
        language: system
        pass_filenames: false
        types: [javascript]
      - id: lint-shell
        name: shell scripts
        entry: make lint-shell
        language: system
        pass_filenames: false
        types: [shell]
      - id: lint-workflows
        name: workflows
        entry: make lint-workflows
        language: system
        pass_filenames: false
        files: ^\.github/
