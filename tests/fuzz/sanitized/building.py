"""Builds the compiled modules again, with AddressSanitizer and UBSan, and makes other processes use them."""

from __future__ import annotations

import json
import os
import subprocess
import sysconfig
import zipfile
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256
from pathlib import Path
from typing import Final

from raftkafka.model.compiled import loader, sources
from tests.support.paths import ROOT

MODULES: Final = (sources.RUNTIME, *sources.SOURCES)
_CACHE: Final = ROOT / "build" / "sanitized"
_FLAGS: Final = (
    "-Og",
    "-g1",
    "-fno-omit-frame-pointer",
    # Without -fwrapv, so that UBSan finds an overflow that Cython does not check.
    "-fsanitize=address,undefined",
    "-fsanitize-trap=undefined",
    # Greenlets share one stack, so the sanitizer would take the frame of a paused function for one that has returned.
    # The sources keep no buffers on the stack.
    "--param=asan-stack=0",
)
_OPTIONS: Final = (
    "detect_leaks=0",  # Python does not free everything when it exits
    "handle_sigill=1",  # undefined behavior traps, with one of these two signals
    "handle_sigtrap=1",
    "malloc_context_size=5",
    "quarantine_size_mb=64",
    "allocator_may_return_null=1",
)


def environment(*options: str) -> dict[str, str]:
    """The variables of a process that runs the sanitized modules. `options` are more options of AddressSanitizer."""
    paths = [str(Path(__file__).with_name("startup")), os.environ.get("PYTHONPATH")]
    return os.environ | {
        "RAFTKAFKA_COMPILED": "1",
        "SANITIZED_MODULES": json.dumps(_modules()),
        "PYTHONPATH": os.pathsep.join(filter(None, paths)),
        "PYTHONMALLOC": "malloc",  # Python's own allocator would hide objects from AddressSanitizer
        # The sanitizer looks for the C++ runtime only at its start, and greenlet throws exceptions.
        "LD_PRELOAD": " ".join([_library("libasan.so"), _library("libstdc++.so.6")]),
        "ASAN_OPTIONS": ":".join([*_OPTIONS, *options]),
    }


def _library(name: str) -> str:
    return subprocess.check_output(["gcc", f"-print-file-name={name}"], text=True).strip()


def _modules() -> dict[str, str]:
    if defect := loader.defect():
        raise SystemExit(f"the compiled modules cannot be sanitized: {defect}")
    with zipfile.ZipFile(ROOT / sources.GENERATED) as archive:
        c_files = [archive.read(f"{name}.c") for name in MODULES]
    with ThreadPoolExecutor(os.process_cpu_count()) as pool:
        return dict(zip(MODULES, pool.map(_module, MODULES, c_files), strict=True))


def _module(name: str, c_file: bytes) -> str:
    """An earlier build is used again unless the C, a header or an option has changed."""
    options = [*_FLAGS, "-shared", "-fPIC", f"-I{ROOT}", f"-I{sysconfig.get_path('include')}"]
    headers = [path.read_bytes() for path in sorted(ROOT.glob("raftkafka/model/compiled/*.h"))]
    path = _CACHE / f"{name}-{sha256(b''.join([c_file, *headers, repr(options).encode()])).hexdigest()[:16]}.so"
    if not path.exists():
        _CACHE.mkdir(parents=True, exist_ok=True)
        unfinished = path.with_suffix(f".{os.getpid()}")  # another run must not find half a file
        subprocess.run(["gcc", *options, "-o", unfinished, "-x", "c", "-"], input=c_file, check=True)
        unfinished.replace(path)
    return str(path)
