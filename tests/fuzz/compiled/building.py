"""Compiles the fuzzers and the package's modules with AddressSanitizer, UBSan and libFuzzer's coverage counters."""

from __future__ import annotations

import os
import subprocess
import sysconfig
from hashlib import sha256
from pathlib import Path
from typing import Final

HERE: Final = Path(__file__).parent
ROOT: Final = HERE.parents[2]
OUTPUT: Final = ROOT / "build" / "fuzz"
_CLANG: Final = os.environ.get("CLANG", "clang")
_FLAGS: Final = ("-std=gnu2x", "-O1", "-g", "-fno-omit-frame-pointer", "-fno-sanitize-recover=all")
"""Debian's clang knows C23 only as `gnu2x`."""
_PYTHON_HEADERS: Final = f"-I{sysconfig.get_path('include')}"


def plain_fuzzer(source: Path) -> Path:
    return _compiled(source, "-fsanitize=fuzzer,address,undefined", f"-I{ROOT / 'raftkafka'}")


def python_fuzzer() -> Path:
    """It exports the sanitizers' and the interpreter's symbols, which the modules need."""
    variable = sysconfig.get_config_var
    libraries = [f"-L{variable('LIBDIR')}", f"-Wl,-rpath,{variable('LIBDIR')}", f"-lpython{variable('LDVERSION')}"]
    options = ("-fsanitize=fuzzer,address,undefined", _PYTHON_HEADERS, "-rdynamic")
    return _compiled(HERE / "driver.c", *options, *libraries, *variable("LIBS").split())


def module(name: str) -> Path:
    source = ROOT.joinpath(*name.split(".")).with_suffix(".c")
    options = ("-fsanitize=fuzzer-no-link,address,undefined", _PYTHON_HEADERS, "-fPIC", "-shared")
    return _compiled(source, *options, suffix=".so")


def sanitized_module(name: str) -> Path:
    """A build for an ordinary interpreter that has preloaded gcc's AddressSanitizer."""
    source = ROOT.joinpath(*name.split(".")).with_suffix(".c")
    options = ("-fsanitize=address,undefined", "-fsanitize-undefined-trap-on-error", "-fPIC", "-shared")
    return _compiled(source, *options, _PYTHON_HEADERS, suffix=".so", compiler="gcc")


def _compiled(source: Path, *options: str, suffix: str = "", compiler: str = _CLANG) -> Path:
    """An earlier build is used again unless the source, a header or an option has changed."""
    headers = sorted([*(ROOT / "raftkafka").rglob("*.h"), *HERE.glob("*.h")])
    contents = b"".join(path.read_bytes() for path in (source, *headers)) + repr((compiler, _FLAGS, options)).encode()
    path = OUTPUT / "programs" / f"{source.stem}-{sha256(contents).hexdigest()[:16]}{suffix}"
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        unfinished = path.with_suffix(f".{os.getpid()}")  # another run must not find half a file
        subprocess.run([compiler, *_FLAGS, "-o", unfinished, source, *options], check=True)
        unfinished.replace(path)
    return path
