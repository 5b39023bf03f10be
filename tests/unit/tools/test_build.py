"""setup.py, the loader and a host's compilation, on a package of three small modules."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys

import pytest

from tools.lock import ROOT

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

LIST = """
SOURCES = ["raftkafka.base", "raftkafka.other", "raftkafka.user"]
"""
FILES = {
    "__init__.py": "from raftkafka.model.compiled import loader\nloader.choose()\n",
    "model/__init__.py": "",
    "model/compiled/__init__.py": "",
    "base.py": "def number():\n    return 1\n",
    "base.pxd": "cpdef int number()\n",
    "user.py": "from raftkafka import base\ndef number():\n    return base.number() + 1\n",
    "user.pxd": "from raftkafka cimport base\n",
    "other.py": "def number():\n    return 3\n",
    "other.pxd": "",
}
REPORT = """
from raftkafka import base, other, user
from raftkafka.model.compiled.loader import obstacle
print([each.number() for each in (base, user, other)], {each.__file__[-2:] for each in (base, user, other)}, obstacle())
"""
COMPILED = "[1, 2, 3] {'so'} None"
NOT_BUILT = "{'py'} not built; install a C compiler"


class Project:
    def __init__(self, root):
        self.root, self.package = root, root / "raftkafka"

    def run(self, *arguments, **variables):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("RAFTKAFKA_")}
        # Without optimization, the modules compile in a third of the time.
        environment = inherited | {"PYTHONPATH": str(self.root), "CFLAGS": "-O0"} | variables
        command = [sys.executable, "-B", *arguments]
        return subprocess.run(command, cwd=self.root, env=environment, capture_output=True, text=True)

    def build(self, **variables):
        """The names of the modules that the C compiler has got."""
        done = self.run("setup.py", "build_ext", "--inplace", **variables)
        assert done.returncode == 0, done.stderr
        return set(re.findall(r" -c build/compiled/c/\S*?(\w+)\.c ", done.stdout + done.stderr))

    def report(self, **variables):
        done = self.run("-c", REPORT, **variables)
        return done.stdout.strip() + done.stderr

    def edit(self, name, old, new):
        (self.package / name).write_text((self.package / name).read_text().replace(old, new))

    def built_files(self):
        return [*self.package.rglob("*.so"), *self.package.rglob("*.zip")]


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("built"))
    (project.package / "model/compiled").mkdir(parents=True)
    for name, text in FILES.items():
        (project.package / name).write_text(text)
    for name in ("setup.py", "raftkafka/model/compiled/loader.py", "raftkafka/model/compiled/sources.py"):
        shutil.copy(ROOT / name, project.root / name)
    with (project.package / "model/compiled/sources.py").open("a") as file:
        file.write(LIST)
    assert project.build() == {"base", "user", "other", "_cython", "stamp"}
    return project


@pytest.fixture
def project(built, tmp_path):
    """The copies have new times, which must not matter."""
    return Project(shutil.copytree(built.root, tmp_path / "project", copy_function=shutil.copy))


def test_an_unchanged_package_is_not_compiled_again(project):
    assert project.report() == COMPILED
    assert project.build() == set()
    assert project.report() == COMPILED


def test_the_switch_chooses_the_sources(project):
    assert project.report(RAFTKAFKA_COMPILED="0") == "[1, 2, 3] {'py'} RAFTKAFKA_COMPILED is 0; unset it"


def test_a_changed_source_runs_at_once_and_is_the_only_one_to_be_compiled(project):
    project.edit("base.py", "1", "5")
    assert project.report().startswith("[5, 6, 3] {'py'} base.py has changed since it was compiled")
    assert project.build() == {"base", "stamp"}
    assert project.report() == "[5, 6, 3] {'so'} None"


def test_a_changed_declaration_is_compiled_into_its_users(project):
    project.edit("base.pxd", "int", "long")
    assert "base.pxd has changed" in project.report()
    assert project.build() == {"base", "user", "stamp"}
    assert project.report() == COMPILED


@pytest.mark.parametrize("change", [('"overflowcheck": True', '"overflowcheck": False'), ("Cython.__version__", "'9'")])
def test_other_directives_and_another_cython_translate_everything_again(project, change):
    project.edit("../setup.py", *change)
    assert project.run("setup.py", "build_ext").stdout.count("Cythonizing") == 4


def test_a_module_that_has_left_the_list_runs_its_source(project):
    project.edit("model/compiled/sources.py", '"raftkafka.other", ', "")
    project.edit("other.py", "3", "4")
    assert project.report().startswith("[1, 2, 4] {'py'}")
    project.build()
    assert project.report().startswith("[1, 2, 4]")
    assert not list(project.package.glob("other.*.so"))


@pytest.mark.parametrize("pattern", ["user.*.so", "model/compiled/_cython.*.so", "model/compiled/_stamp.*.so"])
def test_a_damaged_module_is_named_and_none_is_used(project, pattern):
    [module] = project.package.glob(pattern)
    module.write_text("no library")
    assert re.fullmatch(rf".* {{'py'}} .*{module.name}.*; reinstall raftkafka on this machine", project.report())


@pytest.mark.parametrize(
    "declarations",
    ["no Cython\n", 'cdef extern from "missing.h":\n    pass\n'],
    ids=["Cython fails", "the C compiler fails"],
)
def test_one_failure_leaves_no_module_and_fails_only_a_strict_build(project, declarations):
    (project.package / "other.pxd").write_text(declarations)
    assert project.run("setup.py", "build_ext", "--inplace", RAFTKAFKA_STRICT_BUILD="1").returncode != 0
    project.build()
    assert project.built_files() == []
    assert NOT_BUILT in project.report()


@pytest.mark.parametrize("variables", [{"CC": "no-such-compiler"}, {"CFLAGS": "-nostdinc"}], ids=["cc", "headers"])
def test_nothing_is_translated_without_the_tools(project, variables):
    shutil.rmtree(project.root / "build")
    project.build(**variables)
    assert project.built_files() == []
    assert not (project.root / "build/compiled/c").exists()
    assert NOT_BUILT in project.report()


def test_another_interpreter_builds_nothing(project):
    project.edit("model/compiled/sources.py", "(3, 15)", "(3, 14)")
    project.build()
    assert project.built_files() == []
    assert "{'py'} this interpreter is not supported" in project.report()


def test_a_host_of_another_kind_compiles_the_generated_c(project):
    shutil.rmtree(project.root / "build")
    for module in project.package.rglob("*.so"):
        module.rename(module.with_name(module.name.replace("cpython", "other")))
    project.edit("model/compiled/sources.py", "-O2", "-O0")
    assert NOT_BUILT in project.report()
    done = project.run(ROOT / "deploy/bundle/compiling.py")
    assert (done.returncode, done.stdout) == (0, "compiling 5 modules\n"), done.stderr
    assert project.report() == COMPILED
    assert project.run(ROOT / "deploy/bundle/compiling.py").stdout == ""
