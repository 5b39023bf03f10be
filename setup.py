"""Builds the compiled modules, and adds the files that `rk deploy` and the console need. Everything else is in pyproject.toml.

If a module does not build, the package is installed without any, and runs its sources. With RAFTKAFKA_STRICT_BUILD=1,
the installation fails instead. See docs/internals/compiled-code.md.
"""

from __future__ import annotations

import hashlib
import os
import re
import runpy
import shlex
import sysconfig
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import Cython
from Cython.Build import cythonize
from Cython.Compiler import Errors
from Cython.Compiler.Errors import PyrexError
from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.command.build_py import build_py
from setuptools.errors import BaseError, CCompilerError, PlatformError

# Run the file instead of importing it: the package's dependencies are not installed during the build.
LISTED = runpy.run_path("raftkafka/model/compiled/sources.py")
RUNTIME, STAMP = LISTED["RUNTIME"], LISTED["STAMP"]
SUFFIX = sysconfig.get_config_var("EXT_SUFFIX")
CACHE = Path("build/compiled")
"""pip offers a new folder for each build, so the results that a later build can use stay here."""

CIMPORT = re.compile(r"^\s*(?:from +(\S+) +)?cimport +(\([^)]*|.*)", re.MULTILINE)

# A compiled module must behave like its source. So indexes are checked and count from the end if they are negative,
# and a C integer raises OverflowError instead of wrapping.
DIRECTIVES = {
    "language_level": 3,
    "annotation_typing": False,  # annotations are for mypy, and the .pxd has the C types
    "infer_types": True,
    "boundscheck": True,
    "wraparound": True,
    "initializedcheck": False,  # a view that was never set is empty, so the check of the index fails
    "overflowcheck": True,
    "auto_pickle": False,
    "show_performance_hints": False,
    "emit_code_comments": False,  # wheels carry the C
}

# Cython warns of each function that a .pxd declares inline, although that takes effect.
Errors.LEVEL = 2


class Output:
    """A file in the cache, with a digest of its inputs beside it. Times would not do: git touches unchanged files."""

    def __init__(self, path: Path, inputs: list[Path], options: object) -> None:
        self.path = path
        self._record = path.with_name(f"{path.name}.inputs")
        contents = [each.read_bytes() for each in inputs]
        self._digest = hashlib.sha256(b"\0".join([repr(options).encode(), *contents])).hexdigest()

    def is_current(self) -> bool:
        return self.path.exists() and self._record.exists() and self._record.read_text() == self._digest

    def discard(self) -> None:
        self._record.unlink(missing_ok=True)
        self.path.unlink(missing_ok=True)

    def accept(self) -> None:
        self._record.write_text(self._digest)


def declarations(path: Path) -> list[Path]:
    """A .pxd file, and all that it cimports. Cython's own search misses `from package cimport module`."""
    found = [path] if path.exists() else []
    for each in found:
        for origin, names in CIMPORT.findall(each.read_text("utf-8")):
            for name in ("", *re.findall(r"[\w.]+", names)):
                cimported = Path(f"{origin}.{name}".strip(".").replace(".", "/") + ".pxd")
                if cimported.exists() and cimported not in found:
                    found.append(cimported)
    return found


def translate() -> dict[str, Path]:
    """Translate what has changed, and return the C file of each module."""
    stamp = CACHE / "stamp.py"
    stamp.write_text(f"CHECKSUMS = {LISTED['checksums']()!r}\n")
    sources = {name: Path(*name.split(".")).with_suffix(".py") for name in LISTED["SOURCES"]}
    sources |= {STAMP: stamp, RUNTIME: Path(*RUNTIME.split(".")).with_suffix(".c")}
    outputs = {}
    for name, source in sources.items():
        inputs = [] if name == RUNTIME else [source, *declarations(source.with_suffix(".pxd"))]
        path = CACHE / "c" / source.with_suffix(".c")
        outputs[name] = Output(path, inputs, (Cython.__version__, RUNTIME, DIRECTIVES))
    outdated = [name for name, output in outputs.items() if not output.is_current()]
    for name in outdated:
        outputs[name].discard()
    cythonize(
        [Extension(name, [str(sources[name])]) for name in outdated],
        build_dir=str(CACHE / "c"),
        compiler_directives=DIRECTIVES,
        shared_utility_qualified_name=RUNTIME,
        nthreads=os.process_cpu_count(),
    )
    for name in outdated:
        outputs[name].accept()
    return {name: output.path for name, output in outputs.items()}


def pack(c_files: dict[str, Path], path: Path) -> None:
    """The entries have a fixed time, so the same sources give the same archive."""
    with zipfile.ZipFile(path, "w") as archive:
        for name, source in c_files.items():
            archive.writestr(zipfile.ZipInfo(f"{name}.c"), source.read_bytes(), zipfile.ZIP_DEFLATED)


class BuildCompiled(build_ext):
    """Installs all modules or none, and removes those of earlier builds."""

    def run(self) -> None:
        # setuptools builds in `build_lib`, and then copies the modules beside their sources if `inplace` is set.
        self.root = Path("." if self.inplace else self.build_lib)
        for path in [*self.root.glob(f"raftkafka/**/*{SUFFIX}"), self.root / LISTED["GENERATED"]]:
            path.unlink(missing_ok=True)
        super().run()

    def build_extensions(self) -> None:
        try:
            # pyenv and conda add a library path of this machine, and the modules also go to others.
            self.compiler.linker_so = [each for each in self.compiler.linker_so if not each.startswith("-Wl,-rpath")]
            self._check_tools()
            c_files = translate()
            modules = self._compile_all(c_files)
        except (BaseError, CCompilerError, OSError, PyrexError) as error:
            if os.environ.get("RAFTKAFKA_STRICT_BUILD") == "1":
                raise
            self.warn(f"raftkafka will run without compiled code, and much more slowly: {error}")
            self.extensions = []
            return
        for each in self.extensions:
            target = Path(self.get_ext_fullpath(each.name))
            target.parent.mkdir(parents=True, exist_ok=True)
            target.unlink(missing_ok=True)
            self.copy_file(str(modules[each.name]), str(target))
        pack(c_files, self.root / LISTED["GENERATED"])

    def _check_tools(self) -> None:
        """Fail before the translation, which takes long."""
        if not LISTED["suits_interpreter"]():
            raise PlatformError(LISTED["UNSUITABLE"])
        CACHE.mkdir(parents=True, exist_ok=True)
        probe = CACHE / "probe.c"
        probe.write_text("#include <Python.h>\n")
        self._compile(probe, CACHE / "probe.so")

    def _compile_all(self, c_files: dict[str, Path]) -> dict[str, Path]:
        headers = sorted(Path("raftkafka").rglob("*.h"))
        options = (self.compiler.compiler_so, self.compiler.linker_so, LISTED["C_FLAGS"])

        def module(name: str) -> Path:
            output = Output(CACHE / "modules" / f"{name}{SUFFIX}", [c_files[name], *headers], options)
            if not output.is_current():
                output.discard()
                self._compile(c_files[name], output.path)
                output.accept()
            return output.path

        # The largest come first, so that all cores are busy until the end.
        names = sorted(c_files, key=lambda name: -c_files[name].stat().st_size)
        with ThreadPoolExecutor(os.process_cpu_count()) as pool:
            return dict(zip(names, pool.map(module, names), strict=True))

    def _compile(self, source: Path, module: Path) -> None:
        flags = [*LISTED["C_FLAGS"], *shlex.split(os.environ.get("CFLAGS", ""))]
        objects = self.compiler.compile([str(source)], str(CACHE / "objects"), include_dirs=["."], extra_postargs=flags)
        module.unlink(missing_ok=True)
        self.compiler.link_shared_object(objects, str(module))


class BuildWithRules(build_py):
    """Copies Prometheus's rules, the lock, the installer and the runbooks into the package, which then needs no checkout."""

    def run(self) -> None:
        super().run()
        if self.editable_mode:
            return
        target, rules = Path(self.build_lib, "raftkafka/operations/deploy"), Path("ops/prometheus/rules")
        if rules.is_dir():
            self.copy_tree(str(rules), str(target / "rules"))
        if (runbooks := Path("ops/runbooks")).is_dir():
            self.copy_tree(str(runbooks), str(Path(self.build_lib, "raftkafka/console/runbook_copies")))
        self.copy_file("requirements.lock", str(target))
        patterns = runpy.run_path("raftkafka/operations/deploy/packaged.py")["KIT_PATTERNS"]
        for path in [each for pattern in patterns for each in Path("deploy").glob(pattern)]:
            copy = target / "kit" / path.relative_to("deploy")
            self.mkpath(str(copy.parent))
            self.copy_file(str(path), str(copy))


# Cython's worker processes import this file.
if __name__ == "__main__":
    setup(
        cmdclass={"build_py": BuildWithRules, "build_ext": BuildCompiled},
        # The stamp comes last, so an interrupted installation has none.
        ext_modules=[Extension(name, []) for name in (RUNTIME, *LISTED["SOURCES"], STAMP)],
    )
