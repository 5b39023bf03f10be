"""The C modules are optional, so a failed build or import would only make their tests skip. These tests fail instead."""

import ctypes
import os
import runpy
import shutil
import ssl
import subprocess
import sys
import sysconfig
from importlib import import_module
from pathlib import Path

import pytest
import setuptools

import raftkafka
from raftkafka import compiled
from raftkafka.compiled import status

PACKAGE = Path(raftkafka.__file__).parent
CAN_COMPILE = shutil.which("cc") is not None and Path(sysconfig.get_path("include"), "Python.h").exists()

UNSUITABLE = {
    "3.16": lambda patch: patch.setattr(sys, "version_info", (3, 16, 0, "final", 0)),
    "a free-threaded build": lambda patch: patch.setattr(sys, "abiflags", "t"),
    "PyPy": lambda patch: patch.setattr(sys.implementation, "name", "pypy"),
}

IMPORT_ALL_USERS = """
import importlib, sys
for name in sys.argv[1:]:
    importlib.import_module(name)
print(*[name.split(".", 2)[2] for name in sys.modules if name.startswith("raftkafka.compiled.") and "._" in name])
"""


def exposes_openssl_3():
    library = ctypes.CDLL(getattr(import_module("_ssl"), "__file__", None))
    return ssl.OPENSSL_VERSION.startswith("OpenSSL 3.") and hasattr(library, "OpenSSL_version")


def built(monkeypatch):
    found = []
    monkeypatch.setattr(setuptools, "setup", lambda ext_modules, **_: found.extend(each.name for each in ext_modules))
    runpy.run_path(str(PACKAGE.with_name("setup.py")))
    return {name.removeprefix("raftkafka.compiled.") for name in found}


def test_every_c_file_is_a_module_with_a_stub():
    expected = {PACKAGE / "compiled" / f"{name.replace('.', '/')}.c" for name in compiled.modules("linux")}
    assert set(PACKAGE.rglob("*.c")) == expected


@pytest.mark.skipif(not CAN_COMPILE, reason="needs a C compiler and Python's headers")
@pytest.mark.parametrize("name", compiled.modules())
def test_a_module_loads_wherever_it_can_be_built(name):
    is_expected = compiled.suits_interpreter() and (name != "io._tls" or exposes_openssl_3())
    assert compiled.load(name) is is_expected, compiled.obstacle(name)


@pytest.mark.long
@pytest.mark.parametrize("switch", ["0", "1"])
def test_the_package_uses_every_module_unless_the_switch_is_off(switch):
    users = [each for each in PACKAGE.rglob("*.py") if "from raftkafka.compiled." in each.read_text()]
    names = [".".join(each.relative_to(PACKAGE.parent).with_suffix("").parts) for each in users]
    command = [sys.executable, "-c", IMPORT_ALL_USERS, *names]
    loaded = subprocess.check_output(command, env=os.environ | {"RAFTKAFKA_COMPILED": switch}, text=True).split()
    assert set(loaded) == {name for name in compiled.modules() if switch == "1" and compiled.load(name)}


@pytest.mark.long
def test_a_supported_version_builds_the_modules_of_its_platform(monkeypatch):
    monkeypatch.setattr(sys, "version_info", (3, 15, 0, "final", 0))
    monkeypatch.setattr(sys, "abiflags", "")
    monkeypatch.setattr(sys, "platform", "linux")
    assert built(monkeypatch) == {f"{each.parent.name}.{each.stem}" for each in PACKAGE.rglob("*.c")}
    monkeypatch.setattr(sys, "platform", "darwin")
    assert built(monkeypatch) & {"records._codec", "io._syncs", "io._tls"} == {"records._codec"}


@pytest.mark.parametrize("why", UNSUITABLE)
def test_other_interpreters_build_none_and_load_none(monkeypatch, why):
    names = compiled.modules()
    with monkeypatch.context() as patch:
        UNSUITABLE[why](patch)
        assert built(patch) == set()
        assert not any(map(compiled.load, names))
        assert "install CPython" in compiled.obstacle(names[0])


@pytest.mark.long
@pytest.mark.skipif(not compiled.suits_interpreter(), reason="this interpreter loads no module")
def test_a_damaged_module_is_reported_and_one_in_a_former_place_is_ignored(tmp_path):
    copy = shutil.copytree(PACKAGE, tmp_path / "raftkafka", ignore=shutil.ignore_patterns("static"))
    for name in ("compiled/records/_sift", "record/_codec", "wire/kafka/_produce", "model/_frozen", "adapters/_tls"):
        (copy / (name + sysconfig.get_config_var("EXT_SUFFIX"))).write_text("no library")
    program = "import raftkafka.node.assembly; from raftkafka.compiled.status import status; print(status())"
    said = subprocess.check_output([sys.executable, "-c", program], cwd=tmp_path, text=True)
    assert "records._sift" in said
    assert said.count("reinstall raftkafka on this machine") == 1


@pytest.mark.parametrize(
    ("platform", "absent", "uses_tls", "warns"),
    [
        ("linux", "io._tls", True, True),
        ("linux", "io._tls", False, False),
        ("linux", "io._syncs", False, True),
        ("darwin", "io._syncs", True, False),
        ("darwin", "records._codec", False, True),
    ],
)
def test_every_gap_is_named_but_only_one_that_matters_is_a_warning(monkeypatch, platform, absent, uses_tls, warns):
    monkeypatch.setattr(status, "modules", lambda given=platform: compiled.modules(given))
    monkeypatch.setattr(status, "obstacle", {absent: "a reason"}.get)
    found = status.status.__wrapped__()
    assert absent in str(found)
    assert ("need Linux" in str(found)) is (platform == "darwin")
    assert found.deserves_warning(uses_tls=uses_tls) is warns
