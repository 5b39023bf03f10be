"""The modules that Cython compiles. Each is an ordinary `.py` file, with its C types in a `.pxd` beside it.

The build and the loader share this file. `setup.py` runs it, so it imports nothing from the package.
"""

from __future__ import annotations

import os
import sys
import zlib

_PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

SOURCES = sorted(
    "raftkafka" + os.path.join(folder, name[:-4]).removeprefix(_PACKAGE).replace("/", ".")
    for folder, _, names in os.walk(_PACKAGE)
    for name in names
    if name.endswith(".pxd") and not folder.endswith("/compiled")
)

RUNTIME = "raftkafka.compiled._cython"
"""Cython's own support code. It has no source, and is built once instead of into every module."""
STAMP = "raftkafka.compiled._stamp"
"""The build generates this module. Its `CHECKSUMS` are those of the files from which the others were compiled."""
GENERATED = "raftkafka/compiled/generated.zip"
"""The C of all modules, each as `NAME.c`. With it, a machine that has no Cython can compile them."""
C_FLAGS = ("-O3", "-g0", "-DNDEBUG", "-fwrapv")
UNSUITABLE = "this interpreter is not supported; install CPython 3.15 with the GIL"


def suits_interpreter() -> bool:
    """The modules rely on the GIL, and Cython's code on the layout of the objects of a version that it knows."""
    return sys.implementation.name == "cpython" and sys.version_info[:2] == (3, 15) and "t" not in sys.abiflags


def checksums() -> dict[str, int]:
    """The CRC32 of each file that goes into the compiled modules, by its path in the package. Raises OSError."""
    paths = ["/".join(name.split(".")[1:]) + suffix for name in SOURCES for suffix in (".py", ".pxd")]
    shared = sorted(os.listdir(os.path.join(_PACKAGE, "compiled")))
    paths += [f"compiled/{name}" for name in shared if name.endswith((".pxd", ".h"))]
    found = {}
    for path in paths:
        with open(os.path.join(_PACKAGE, path), "rb", buffering=0) as file:
            found[path] = zlib.crc32(file.read())
    return found
