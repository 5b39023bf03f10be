"""Declares the optional compiled modules, and adds the files that `rk deploy` and the console need. Everything else is in pyproject.toml.

With RAFTKAFKA_STRICT_BUILD=1, a compiler warning or a module that does not build fails the installation. That is for
CI only: a user's compiler may have warnings that ours lacks.
"""

import os
import runpy
from pathlib import Path

from Cython.Build import cythonize
from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.command.build_py import build_py

# Run the file instead of importing it: the package's dependencies are not installed during the build.
LOADER = runpy.run_path(str(Path(__file__).with_name("raftkafka") / "compiled" / "__init__.py"))
LISTED = runpy.run_path(str(Path(__file__).with_name("raftkafka") / "compiled" / "sources.py"))
HEADERS = sorted(str(path) for path in Path("raftkafka").rglob("*.h"))
IS_STRICT = os.environ.get("RAFTKAFKA_STRICT_BUILD") == "1"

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
}


class BuildCompiled(build_ext):
    """Translates the sources to C, and compiles that. Both steps skip what has not changed."""

    def finalize_options(self) -> None:
        super().finalize_options()
        self.parallel = os.cpu_count()

    def run(self) -> None:
        if self.inplace:
            # pip offers a new folder each time.
            self.build_lib, self.build_temp = "build/compiled/modules", "build/compiled/objects"
        translated = cythonize(
            self.extensions,
            build_dir="build/compiled/c",
            compiler_directives=DIRECTIVES,
            shared_utility_qualified_name=LISTED["RUNTIME"],
            nthreads=os.cpu_count(),
        )
        by_name = {each.name: each for each in translated}
        for each in self.extensions:
            each.sources, each.depends = by_name[each.name].sources, by_name[each.name].depends
        super().run()


def extension(name: str, suffix: str) -> Extension:
    return Extension(name, [name.replace(".", "/") + suffix], include_dirs=["."], optional=not IS_STRICT)


class BuildWithRules(build_py):
    """Copies Prometheus's rules, the installer, the units and the runbooks into the package, which then needs no checkout."""

    def run(self) -> None:
        super().run()
        if self.editable_mode:
            return
        target, rules = Path(self.build_lib, "raftkafka/operations/deploy"), Path("ops/prometheus/rules")
        if rules.is_dir():
            self.copy_tree(str(rules), str(target / "rules"))
        if (runbooks := Path("ops/runbooks")).is_dir():
            self.copy_tree(str(runbooks), str(Path(self.build_lib, "raftkafka/console/runbook_copies")))
        patterns = runpy.run_path("raftkafka/operations/deploy/packaged.py")["KIT_PATTERNS"]
        for path in [each for pattern in patterns for each in Path("deploy").glob(pattern)]:
            copy = target / "kit" / path.relative_to("deploy")
            self.mkpath(str(copy.parent))
            self.copy_file(str(path), str(copy))


# Cython's worker processes import this file.
if __name__ == "__main__":
    setup(
        cmdclass={"build_py": BuildWithRules, "build_ext": BuildCompiled},
        ext_modules=[
            extension(LISTED["RUNTIME"], ".c"),
            *[extension(name, ".py") for name in LISTED["SOURCES"]],
        ]
        + [
            # Without a compiler, the package uses the Python implementations.
            Extension(
                f"raftkafka.compiled.{name}",
                sources=[f"raftkafka/compiled/{name.replace('.', '/')}.c"],
                depends=HEADERS,
                optional=not IS_STRICT,
                extra_compile_args=["-Wall", "-Wextra", "-Werror"] if IS_STRICT else [],
            )
            for name in LOADER["modules"]()
            if LOADER["suits_interpreter"]()
        ],
    )
