"""Compiles the modules that came built for another machine. install.sh runs it with the new environment's Python.

The package has the C that Cython generated, so this needs a C compiler, but neither Cython nor a registry.
"""

from __future__ import annotations

import os
import subprocess
import sys
import sysconfig
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import raftkafka
from raftkafka.model.compiled import loader, sources

ROOT = Path(raftkafka.__file__).parents[1]
VERIFY = "import sys; sys.path.insert(0, sys.argv[1]); from raftkafka.model.compiled.loader import defect; sys.exit(defect())"


def main() -> int:
    if not sources.suits_interpreter() or loader.defect() is None:
        return 0
    with zipfile.ZipFile(ROOT / sources.GENERATED) as archive:
        c_files = {name.removesuffix(".c"): archive.read(name) for name in archive.namelist()}
    print(f"compiling {len(c_files)} modules", flush=True)
    with ThreadPoolExecutor(os.process_cpu_count()) as pool:
        if not all(pool.map(_compile, c_files, c_files.values())):
            return 1
    # This process may have loaded some of the modules that it has replaced.
    return subprocess.call([sys.executable, "-I", "-c", VERIFY, ROOT])


def _compile(name: str, c_file: bytes) -> bool:
    module = ROOT / (name.replace(".", "/") + sysconfig.get_config_var("EXT_SUFFIX"))
    module.unlink(missing_ok=True)  # writing into a loaded library would crash this process
    options = ["-shared", "-fPIC", "-pthread", *sources.C_FLAGS, f"-I{ROOT}", f"-I{sysconfig.get_path('include')}"]
    return subprocess.run(["cc", *options, "-x", "c", "-", "-o", module], input=c_file, check=False).returncode == 0


if __name__ == "__main__":
    sys.exit(main())
