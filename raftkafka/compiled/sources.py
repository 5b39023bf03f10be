"""The modules that Cython compiles. Each is an ordinary `.py` file, with its C types in a `.pxd` beside it.

`setup.py` runs this file, so it imports nothing from the package.
"""

import os

_PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

SOURCES = sorted(
    "raftkafka" + os.path.join(folder, name[:-4]).removeprefix(_PACKAGE).replace("/", ".")
    for folder, _, names in os.walk(_PACKAGE)
    for name in names
    if name.endswith(".pxd") and not folder.endswith("/compiled")
)

RUNTIME = "raftkafka.compiled._cython"
"""Cython's own support code. It has no source, and is built once instead of into every module."""
