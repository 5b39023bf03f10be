"""The program that `rk deploy --install` brings to the hosts: raftkafka's own files, and the wheels of its locked libraries.

Invariant: a build's name depends only on the sources and the lock. So two operators with the same release restart no
node for each other, however they have installed it, and a new version of a library is a new build.
"""

from __future__ import annotations

import base64
import hashlib
import io
import re
import tarfile
import zipfile
from collections.abc import Mapping
from functools import cached_property
from importlib import metadata
from pathlib import Path
from types import MappingProxyType
from typing import Final

import raftkafka
from raftkafka._input_files import BULK, read_bounded
from raftkafka.console import runbooks
from raftkafka.model.compiled import loader
from raftkafka.model.compiled.sources import GENERATED, RUNTIME, SOURCES, STAMP
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.deploy import packaged
from raftkafka.operations.deploy.remote.libraries import Libraries, SupplyError, Target

_DEPLOY: Final = "raftkafka/operations/deploy"
_LOCK: Final = f"{_DEPLOY}/{packaged.LOCK}"
_WHEEL: Final = b"Wheel-Version: 1.0\nGenerator: rk deploy\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
_GLIBC: Final = re.compile(rb"GLIBC_(\d+)\.(\d+)")


class Program:
    """`files` are raftkafka's own by their names in a wheel. `wheels` are libraries that came with them."""

    def __init__(self, files: Mapping[str, bytes], wheels: Mapping[str, bytes] = MappingProxyType({})) -> None:
        self._files, self._libraries = files, Libraries(files[_LOCK].decode(), wheels)
        [self._info] = {name.partition("/")[0] for name in files if ".dist-info/" in name}
        self.version = self._info.removeprefix("raftkafka-").removesuffix(".dist-info")
        sources = hashlib.sha256()
        for name in sorted(files):
            if name.startswith("raftkafka/") and not _is_built(name):
                sources.update(name.encode() + hashlib.sha256(files[name]).digest())
        self.build = f"{self.version}-{sources.hexdigest()[:8]}"

    def shipment(self, probed: Mapping[str, str]) -> dict[str, bytes]:
        """The wheels for a host with these facts of deploy/prerequisites.sh. Raises SupplyError."""
        target = Target.of(probed)
        if GENERATED not in self._files:
            raise SupplyError(f"this rk has no compiled code to give it ({loader.defect()}), or give --archive")
        # The modules tell for which Python their C was generated. An archive's may differ from this machine's.
        if not any(".cpython-{}{}-".format(*target.python) in name for name in self._files):
            raise SupplyError(f"this release has no compiled code for its {target}: {probed['get-python']}")
        if "compiler" in probed and not self._is_compiled_for(probed["suffix"], target):
            raise SupplyError(
                f"this rk has no compiled code for {target}. Give --archive with one that make dist has built on "
                f"such a machine, or let the host compile it: {probed['compiler']}"
            )
        return {**self._libraries.wheels(target), f"raftkafka-{self.version}-py3-none-any.whl": self._wheel}

    def _is_compiled_for(self, suffix: str, target: Target) -> bool:
        names = [name.replace(".", "/") + suffix for name in (RUNTIME, STAMP, *SOURCES)]
        if not all(name in self._files for name in names):
            return False
        needed = [(int(major), int(minor)) for name in names for major, minor in _GLIBC.findall(self._files[name])]
        return max(needed, default=()) <= target.glibc

    @cached_property
    def _wheel(self) -> bytes:
        """Any Python takes it, and skips the compiled modules that do not fit."""
        packed, record = io.BytesIO(), f"{self._info}/RECORD"
        files = {name: content for name, content in self._files.items() if name != record}
        files[f"{self._info}/WHEEL"] = _WHEEL
        with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as wheel:
            rows = []
            for name, content in files.items():
                wheel.writestr(name, content)
                digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
                rows.append(f'"{name}",sha256={digest},{len(content)}\n')
            wheel.writestr(record, "".join([*rows, f"{record},,\n"]))
        return packed.getvalue()


def this_program() -> Program:
    """Raises ConfigurationError, OSError."""
    # A checkout's `*.egg-info` may come first, and has no METADATA.
    ours = next((each for each in metadata.distributions(name="raftkafka") if each.read_text("METADATA")), None)
    if ours is None:
        raise ConfigurationError("this rk is not installed, so it cannot be packed: pip install it, or give --archive")
    root = Path(raftkafka.__file__).parent
    names = {path.relative_to(root.parent).as_posix(): path for path in root.rglob("*") if path.is_file()}
    files = {name: path.read_bytes() for name, path in names.items() if not re.search(r"/\.|/__pycache__/|~$", name)}
    if loader.changed_file():  # what was built belongs to other sources
        files = {name: content for name, content in files.items() if not _is_built(name)}
    files[_LOCK] = packaged.lock()
    files |= {f"{_DEPLOY}/rules/{name}": content for name, content in packaged.rules().items()}
    files |= {f"{_DEPLOY}/kit/{name}": content for name, content in packaged.kit().items()}
    files |= {f"{runbooks.IN_PACKAGE}/{name}": content for name, content in runbooks.runbooks().items()}
    for name in ("METADATA", "entry_points.txt"):
        files[f"raftkafka-{ours.version}.dist-info/{name}"] = (ours.read_text(name) or "").encode()
    return Program(files)


def archived_program(path: Path) -> Program:
    """The program in an archive of `make dist`. Raises ConfigurationError."""
    try:
        with tarfile.open(fileobj=io.BytesIO(read_bounded(path, BULK))) as archive:
            members = [each for each in archive if each.isfile() and each.name.endswith(".whl")]
            wheels = {Path(each.name).name: (archive.extractfile(each) or io.BytesIO()).read() for each in members}
        [ours] = [name for name in wheels if name.startswith("raftkafka-")]
        with zipfile.ZipFile(io.BytesIO(wheels.pop(ours))) as wheel:
            files = {name: wheel.read(name) for name in wheel.namelist() if not name.endswith("/")}
    except (tarfile.TarError, zipfile.BadZipFile, EOFError, ValueError) as error:
        raise ConfigurationError(f"{path} is no archive of make dist, or is damaged") from error
    if _LOCK not in files:
        raise ConfigurationError(f"{path} has a release before 0.7.0: install it with the rk of that release")
    return Program(files, wheels)


def _is_built(name: str) -> bool:
    return name.endswith(".so") or name == GENERATED
