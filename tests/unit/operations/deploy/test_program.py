"""A build's name, its libraries, and the hosts that this machine cannot supply."""

from __future__ import annotations

import io
import tarfile
import zipfile

import pytest

from raftkafka.model.compiled import loader, sources
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.deploy import packaged
from raftkafka.operations.deploy.remote.libraries import Libraries, SupplyError, Target
from raftkafka.operations.deploy.remote.program import Program, archived_program, this_program

SUFFIX = ".cpython-315-x86_64-linux-gnu.so"
LOCK = "raftkafka/operations/deploy/requirements.lock"
SOURCES = {"raftkafka/__init__.py": b"", "raftkafka-1.2.dist-info/METADATA": b"", LOCK: b""}
MODULES = (sources.RUNTIME, sources.STAMP, *sources.SOURCES)
COMPILED = {name.replace(".", "/") + SUFFIX: b"GLIBC_2.4 GLIBC_2.34" for name in MODULES} | {sources.GENERATED: b""}
HOST = {"python": "python3", "suffix": SUFFIX, "machine": "x86_64", "libc": "glibc 2.36", "get-python": "install 3.15"}
NO_COMPILER = {"compiler": "apt install gcc"}
ARM = {"suffix": ".cpython-315-aarch64-linux-gnu.so", "machine": "aarch64"}
WHEELS = (
    "fast-1.0-cp315-cp315-manylinux_2_28_x86_64.whl",
    "fast-1.0-cp39-abi3-manylinux2014_aarch64.whl",
    "fast-1.0-cp315-cp315-linux_x86_64.whl",
    "fast-1.1-cp315-cp315-manylinux_2_17_x86_64.whl",
    "plain_one-2.0-py3-none-any.whl",
)
PINS = (
    "fast==1.0  # runtime\nplain-one==2.0  # otel test\nmac==1 ; sys_platform != 'linux'  # runtime\nmypy==1  # dev\n"
)


def wheel_of(files):
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as wheel:
        for name, content in files.items():
            wheel.writestr(name, content)
    return packed.getvalue()


@pytest.fixture
def index(tmp_path, monkeypatch):
    for name in WHEELS:
        library, version = name.split("-")[:2]
        info = f"{library}-{version}.dist-info"
        about = f"Metadata-Version: 2.1\nName: {library}\nVersion: {version}\n"
        (tmp_path / name).write_bytes(wheel_of({f"{info}/METADATA": about, f"{info}/WHEEL": "Wheel-Version: 1.0\n"}))
    (tmp_path / "own-wishes.txt").write_text("fast==1.1\n")
    monkeypatch.setenv("PIP_CONSTRAINT", str(tmp_path / "own-wishes.txt"))
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))


def test_the_sources_and_the_lock_name_a_build():
    build = Program(SOURCES).build
    assert Program(SOURCES | COMPILED).build == build
    assert Program(SOURCES | {"raftkafka/__init__.py": b"new"}).build != build
    assert Program(SOURCES | {LOCK: b"cryptography==99  # runtime"}).build != build


def test_a_host_gets_every_library_of_a_node_and_its_own_pip():
    names = {pin.name for pin in Libraries(packaged.lock().decode(), {}).pins(Target.of(HOST))}
    assert {"pysyncobj", "uvloop", "pip", "avro", "opentelemetry-sdk"} <= names
    assert not names & {"psutil", "pytest", "cython"}


@pytest.mark.parametrize(("host", "fast"), [(HOST, WHEELS[0]), (HOST | ARM, WHEELS[1])])
def test_wheels_at_hand_are_chosen_by_the_lock_and_the_host(host, fast):
    assert set(Libraries(PINS, dict.fromkeys(WHEELS, b"")).wheels(Target.of(host))) == {fast, WHEELS[-1]}


@pytest.mark.long
@pytest.mark.usefixtures("index")
def test_pip_fetches_for_the_host_and_not_for_this_machine():
    assert set(Libraries(PINS, {}).wheels(Target.of(HOST | ARM))) == {WHEELS[1], WHEELS[-1]}


_BACKEND = """
import shutil
def build_wheel(directory, *_, **__):
    shutil.copy("avro-1.0-py3-none-any.whl", directory)
    return "avro-1.0-py3-none-any.whl"
"""


@pytest.mark.long
@pytest.mark.usefixtures("index")
def test_a_library_that_has_only_sources_is_built_although_pip_is_to_take_only_wheels(tmp_path, monkeypatch):
    (source := tmp_path / "avro-1.0").mkdir()
    (source / "pyproject.toml").write_text('[build-system]\nrequires=[]\nbuild-backend="b"\nbackend-path=["."]\n')
    (source / "b.py").write_text(_BACKEND)
    info = {"METADATA": "Metadata-Version: 2.1\nName: avro\nVersion: 1.0\n", "WHEEL": "Wheel-Version: 1.0\n"}
    wheel = wheel_of({f"avro-1.0.dist-info/{name}": text for name, text in info.items()})
    (source / "avro-1.0-py3-none-any.whl").write_bytes(wheel)
    with tarfile.open(tmp_path / "avro-1.0.tar.gz", "w:gz") as archive:
        archive.add(source, source.name)
    monkeypatch.setenv("PIP_ONLY_BINARY", ":all:")
    monkeypatch.setenv("PIP_NO_CACHE_DIR", "1")
    assert list(Libraries("avro==1.0  # registry\n", {}).wheels(Target.of(HOST))) == ["avro-1.0-py3-none-any.whl"]


@pytest.mark.long
@pytest.mark.usefixtures("index")
def test_a_library_without_a_fitting_wheel_is_named_by_pips_own_words(capsys):
    with pytest.raises(SupplyError, match=r"glibc 2\.17"):
        Libraries(PINS, {}).wheels(Target.of(HOST | {"libc": "glibc 2.17"}))
    assert "pip: ERROR: No matching distribution found for fast==1.0" in capsys.readouterr().err


@pytest.mark.parametrize("host", [NO_COMPILER, NO_COMPILER | {"libc": "glibc 2.34"}, ARM, {"libc": "glibc 2.28"}])
def test_a_host_needs_a_compiler_only_if_the_modules_do_not_fit(host):
    assert list(Program(SOURCES | COMPILED).shipment(HOST | host)) == ["raftkafka-1.2-py3-none-any.whl"]


@pytest.mark.parametrize(
    ("files", "host", "refusal"),
    [
        (COMPILED, ARM | NO_COMPILER, "--archive.*apt install gcc"),
        (COMPILED, {"libc": "glibc 2.28"} | NO_COMPILER, "--archive.*apt install gcc"),
        (COMPILED, {"libc": ""}, "not glibc"),
        (COMPILED, {"suffix": ".cpython-316-x86_64-linux-gnu.so"}, "Python 3.16.*install 3.15"),
        (COMPILED, {"suffix": ".cpython-315t-x86_64-linux-gnu.so"}, "GIL.*install 3.15"),
        ({}, {}, "no compiled code.*--archive"),
    ],
)
def test_no_host_gets_a_program_that_would_run_uncompiled(files, host, refusal):
    with pytest.raises(SupplyError, match=refusal):
        Program(SOURCES | files).shipment(HOST | host)


def test_an_archive_decides_which_python_fits_and_not_this_machine():
    program = Program(SOURCES | {name.replace("-315-", "-316-"): content for name, content in COMPILED.items()})
    assert program.shipment(HOST | {"suffix": SUFFIX.replace("-315-", "-316-")})
    with pytest.raises(SupplyError, match=r"no compiled code for its Python 3\.15"):
        program.shipment(HOST)


@pytest.mark.long
def test_the_code_of_other_sources_is_not_shipped(monkeypatch):
    monkeypatch.setattr(loader, "changed_file", lambda: "a.py")
    with pytest.raises(SupplyError, match="no compiled code"):
        this_program().shipment(HOST)


def test_a_wrong_archive_is_named(tmp_path):
    (tmp_path / "wrong").write_text("no archive")
    with pytest.raises(ConfigurationError, match="is no archive"):
        archived_program(tmp_path / "wrong")
    (tmp_path / "raftkafka-0.6.0-py3-none-any.whl").write_bytes(wheel_of({"raftkafka/__init__.py": b""}))
    with tarfile.open(tmp_path / "old", "w") as archive:
        archive.add(tmp_path / "raftkafka-0.6.0-py3-none-any.whl")
    with pytest.raises(ConfigurationError, match="the rk of that release"):
        archived_program(tmp_path / "old")
