"""Compiles the benchmarks' C code on first use."""

from __future__ import annotations

import os
import subprocess
from hashlib import sha256
from pathlib import Path
from typing import Final

_OUTPUT: Final = Path(__file__).parents[1] / "build" / "benchmarks"


def compiled(folder: Path, *options: str) -> Path:
    """The program or library built from a folder's C files. It is built again when a file or an option has changed."""
    sources = b"".join(path.read_bytes() for path in sorted(folder.glob("*.[ch]")))
    path = _OUTPUT / f"{folder.name}-{sha256(sources + repr(options).encode()).hexdigest()[:16]}"
    if not path.exists():
        _OUTPUT.mkdir(parents=True, exist_ok=True)
        new = path.with_suffix(f".{os.getpid()}")
        compiler = [os.environ.get("CC", "cc"), "-std=gnu23", "-O2", "-Wall", "-Wextra"]
        subprocess.run([*compiler, "-o", new, *folder.glob("*.c"), *options], check=True)
        new.replace(path)
    return path
