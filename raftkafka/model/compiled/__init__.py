"""What compiled modules need besides their sources: the choice between both forms, and thin wrappers of C functions.

See docs/internals/compiled-code.md.
"""
