"""Declares the optional compiled modules. Everything else is in pyproject.toml.

With RAFTKAFKA_STRICT_BUILD=1, a compiler warning or a module that does not build fails the installation. That is for
CI only: a user's compiler may have warnings that ours lacks.
"""

import os
import runpy
import sys
from pathlib import Path

from setuptools import Extension, setup

# Run the file instead of importing it: the package's dependencies are not installed during the build.
suits_compiled = runpy.run_path(str(Path(__file__).with_name("raftkafka") / "model" / "interpreter.py"))[
    "suits_compiled"
]

COMPILED = (
    "compiled.records._codec",
    "compiled.records._sift",
    "compiled.records._packed",
    "compiled.append._appending",
    "compiled.append._rolling",
    "compiled.io._runs",
    "compiled.append._produce",
    "compiled.append._rows",
    "compiled.append._frames",
    "compiled.append._direct",
    "compiled.values._fast",
    "compiled.io._syncs",
    "compiled.io._workers",
    "compiled.io._sender",
    "compiled.io._receiver",
    "compiled.io._verifier",
    "compiled.io._tls",
    "compiled.values._frozen",
)
HEADERS = sorted(str(path) for path in Path("raftkafka").rglob("_*.h"))
# These need eventfd, epoll, fdatasync or MSG_MORE.
LINUX_ONLY = (
    "compiled.append._direct",
    "compiled.io._syncs",
    "compiled.io._workers",
    "compiled.io._sender",
    "compiled.io._receiver",
    "compiled.io._verifier",
    "compiled.io._tls",
)
IS_STRICT = os.environ.get("RAFTKAFKA_STRICT_BUILD") == "1"

setup(
    options={"build_ext": {"parallel": os.cpu_count()}},
    ext_modules=[
        # Without a compiler, the package uses the Python implementations.
        Extension(
            f"raftkafka.{name}",
            sources=[f"raftkafka/{name.replace('.', '/')}.c"],
            depends=HEADERS,
            optional=not IS_STRICT,
            extra_compile_args=["-Wall", "-Wextra", "-Werror"] if IS_STRICT else [],
        )
        for name in COMPILED
        if suits_compiled() and (sys.platform == "linux" or name not in LINUX_ONLY)
    ],
)
