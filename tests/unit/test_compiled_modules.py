"""The list of the compiled modules, and what is said about them. tests/unit/tools/test_build.py tests the build."""

import os
import shutil
import subprocess
import sys
import sysconfig
from importlib import import_module
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

import pytest

import raftkafka
from raftkafka.cli.commands.cluster.compiled_code import compiled_code_document, show_compiled_code
from raftkafka.model.api.compiled_code import CompiledCode, MissingModules
from raftkafka.model.compiled import loader, sources

PACKAGE = Path(raftkafka.__file__).parent
CAN_COMPILE = shutil.which("cc") is not None and Path(sysconfig.get_path("include"), "Python.h").exists()
IS_SWITCHED_OFF = os.environ.get("RAFTKAFKA_COMPILED") == "0"

UNSUITABLE = {
    "3.16": lambda patch: patch.setattr(sys, "version_info", (3, 16, 0, "final", 0)),
    "a free-threaded build": lambda patch: patch.setattr(sys, "abiflags", "t"),
    "PyPy": lambda patch: patch.setattr(sys.implementation, "name", "pypy"),
}


def test_the_list_names_exactly_the_modules_with_a_pxd_file():
    declared = [path for path in PACKAGE.rglob("*.pxd") if path.parent != PACKAGE / "model/compiled"]
    names = [".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts) for path in declared]
    assert sorted(sources.SOURCES) == sorted(names)


def test_every_pxd_file_has_a_source():
    assert [path for path in PACKAGE.rglob("*.pxd") if not path.with_suffix(".py").exists()] == []


@pytest.mark.skipif(not CAN_COMPILE or not sources.suits_interpreter(), reason="needs a C compiler, and CPython 3.15")
def test_the_modules_run_wherever_they_can_be_built():
    """A failed build only makes everything slower, so no other test would notice it."""
    assert IS_SWITCHED_OFF or loader.obstacle() is None


def test_all_modules_run_compiled_or_none():
    suffixes = {"".join(Path(import_module(name).__file__).suffixes) for name in sources.SOURCES}
    assert suffixes == {".py" if loader.obstacle() else EXTENSION_SUFFIXES[0]}


def test_the_sources_run_without_cython():
    program = f"import sys; sys.modules['cython'] = None; import {', '.join(sources.SOURCES)}"
    subprocess.run([sys.executable, "-c", program], env=os.environ | {"RAFTKAFKA_COMPILED": "0"}, check=True)


@pytest.mark.parametrize("why", UNSUITABLE)
def test_other_interpreters_run_the_sources(monkeypatch, why):
    with monkeypatch.context() as patch:
        UNSUITABLE[why](patch)
        assert "install CPython" in loader.defect()


@pytest.mark.parametrize(
    ("loaded", "state", "text"),
    [
        ((), "none", "without compiled code, and needs much more processor time: a reason"),
        (("records._codec",), "partial", "without some compiled code, and is slower there: io._tls: a reason"),
    ],
    ids=["any release", "release 0.6.0"],
)
def test_the_status_says_that_a_node_is_slow_and_why(capsys, loaded, state, text):
    code = CompiledCode(node_id=2, loaded=loaded, missing=(MissingModules(modules=("io._tls",), reason="a reason"),))
    show_compiled_code({1: CompiledCode(node_id=1, loaded=("a",), missing=()), 2: code, 3: None})
    assert capsys.readouterr().out == f"slow: Node 2 runs {text}\n"
    assert compiled_code_document(2, code)["state"] == state
