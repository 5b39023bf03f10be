"""What compiled modules need besides their sources: the choice between both forms, and thin wrappers of C functions.

See docs/internals/compiled-code.md.

The build adds three files to this folder. `_cython.*.so` has Cython's support code, which all modules share.
`_stamp.*.so` has the checksums of the files that were compiled, and `generated.zip` the C of all modules.

No node stores what the others run. One broker asks all nodes with DescribeCompiledCode, which also reaches dedicated
controllers.
"""
