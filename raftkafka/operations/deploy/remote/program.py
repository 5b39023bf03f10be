"""The program that `rk deploy --install` brings to the hosts, as wheels.

By default it is this very installation: raftkafka and its libraries are packed again from their installed files, so no
registry is needed if the hosts are like this machine. Invariant: a build's name depends only on raftkafka's sources and
extras, so two operators with the same release restart no node for each other.
"""

from __future__ import annotations

import base64
import hashlib
import io
import re
import tarfile
import zipfile
from collections.abc import Callable, Collection, Iterator, Mapping
from functools import cached_property
from importlib import metadata
from pathlib import Path
from typing import Final

import raftkafka
from raftkafka._input_files import BULK, read_bounded
from raftkafka.console import runbooks
from raftkafka.model.compiled import loader
from raftkafka.model.compiled.sources import GENERATED, RUNTIME, SOURCES, STAMP
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.deploy import packaged

EXTRAS: Final = ("otel", "registry")
"""The extras that a node can use."""
_DEPLOY: Final = "raftkafka/operations/deploy"
_WHEEL: Final = b"Wheel-Version: 1.0\nGenerator: rk deploy\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
_OF_AN_INSTALLATION: Final = frozenset({"INSTALLER", "RECORD", "REQUESTED", "direct_url.json"})
_REQUIREMENT: Final = re.compile(r"(?P<name>[\w.-]+)\s*(?:\[(?P<extras>[^\]]*)\])?")
_EXTRA: Final = re.compile(r"""extra\s*==\s*["']([^"']+)""")
_GLIBC: Final = re.compile(rb"GLIBC_(\d+)\.(\d+)")


class Program:
    """`files` are raftkafka's own by their names in a wheel. `libraries` gives the other wheels by their file names."""

    def __init__(
        self, files: Mapping[str, bytes], extras: Collection[str], libraries: Callable[[], Mapping[str, bytes]]
    ) -> None:
        self._files, self._extras, self._libraries = files, sorted(extras), libraries
        [self._info] = {name.partition("/")[0] for name in files if ".dist-info/" in name}
        self.version = self._info.removeprefix("raftkafka-").removesuffix(".dist-info")
        sources = hashlib.sha256()
        for name in sorted(files):
            if name.startswith("raftkafka/") and not _is_built(name):
                sources.update(name.encode() + hashlib.sha256(files[name]).digest())
        self._base = f"{self.version}-{sources.hexdigest()[:8]}"
        self.build = "+".join([self._base, *self._extras])

    def is_like(self, build: str, needed: Collection[str]) -> bool:
        """Whether a host's build has these sources, and the needed extras."""
        base, *extras = build.split("+")
        return base == self._base and set(needed) <= set(extras)

    def is_compiled_for(self, suffix: str, libc: str) -> bool:
        """`suffix` is the ending of the host's compiled modules, and `libc` is like `glibc 2.36`."""
        names = [name.replace(".", "/") + suffix for name in (RUNTIME, STAMP, *SOURCES)]
        if not all(name in self._files for name in names):
            return False
        needed = [(int(major), int(minor)) for name in names for major, minor in _GLIBC.findall(self._files[name])]
        return max(needed, default=()) <= tuple(map(int, re.findall(r"\d+", libc)[:2]))

    @property
    def has_generated_c(self) -> bool:
        """Whether a host of another kind can compile the modules."""
        return GENERATED in self._files

    @property
    def has_pip(self) -> bool:
        return any(name.startswith("wheels/pip-") for name in self.shipment)

    def description(self, build: str) -> dict[str, bytes]:
        """The file from which install.sh reads what to install."""
        extras = f"[{','.join(self._extras)}]" if self._extras else ""
        return {"PROGRAM": f"{build} {self.version} {extras}\n".encode()}

    @cached_property
    def shipment(self) -> dict[str, bytes]:
        """The wheels, and their versions as pip's constraints. Any Python takes ours, and skips modules that do not fit."""
        libraries = self._libraries()
        ours = _packed({**self._files, f"{self._info}/WHEEL": _WHEEL}, self._info)
        wheels = {**libraries, f"raftkafka-{self.version}-py3-none-any.whl": ours}
        versions = "".join(["==".join(name.split("-")[:2]) + "\n" for name in libraries])
        return {"CONSTRAINTS": versions.encode(), **{f"wheels/{name}": content for name, content in wheels.items()}}


def this_program(needed: Collection[str]) -> Program:
    """With the `needed` extras, and those that are installed here. Raises ConfigurationError, OSError."""
    ours = _installed("raftkafka")
    if ours is None:
        raise ConfigurationError("this rk is not installed, so it cannot be packed: pip install it, or give --archive")
    root = Path(raftkafka.__file__).parent
    paths = [path for path in root.rglob("*") if path.is_file() and "__pycache__" not in path.parts]
    files = {path.relative_to(root.parent).as_posix(): path.read_bytes() for path in paths}
    if loader.changed_file():  # what was built belongs to other sources
        files = {name: content for name, content in files.items() if not _is_built(name)}
    files |= {f"{_DEPLOY}/rules/{name}": content for name, content in packaged.rules().items()}
    files |= {f"{_DEPLOY}/kit/{name}": content for name, content in packaged.kit().items()}
    files |= {f"{runbooks.IN_PACKAGE}/{name}": content for name, content in runbooks.runbooks().items()}
    for name in ("METADATA", "entry_points.txt"):
        files[f"raftkafka-{ours.version}.dist-info/{name}"] = (ours.read_text(name) or "").encode()
    extras = {*needed, *(extra for extra in EXTRAS if _has_extra(ours, extra))}
    return Program(files, extras, lambda: dict(_wheels_of([*_requirements(ours, extras), ("pip", set())])))


def archived_program(path: Path, needed: Collection[str]) -> Program:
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
    return Program(files, {*needed, "registry"}, lambda: wheels)


def _is_built(name: str) -> bool:
    return name.endswith(".so") or name == GENERATED


def _installed(name: str) -> metadata.Distribution | None:
    # A checkout's `*.egg-info` may come first, and describes no wheel.
    return next((each for each in metadata.distributions(name=name) if each.read_text("WHEEL")), None)


def _has_extra(package: metadata.Distribution, extra: str) -> bool:
    always = dict(_requirements(package, ()))
    return all(_installed(name) for name, _ in _requirements(package, {extra}) if name not in always)


def _requirements(package: metadata.Distribution, extras: Collection[str]) -> Iterator[tuple[str, set[str]]]:
    """Each with its own extras. Other markers are ignored: pip on the host skips what it does not need."""
    for text in package.requires or ():
        found, of_extras = _REQUIREMENT.match(text), _EXTRA.findall(text)
        if found and (not of_extras or not set(of_extras).isdisjoint(extras)):
            yield found["name"], set(filter(None, map(str.strip, (found["extras"] or "").split(","))))


def _wheels_of(wanted: list[tuple[str, set[str]]]) -> Iterator[tuple[str, bytes]]:
    """The installed ones of these libraries and of what they need."""
    seen: dict[str, set[str]] = {}
    while wanted:
        name, extras = wanted.pop()
        package, name = _installed(name), re.sub(r"[-_.]+", "_", name).lower()
        if package is None or not package.files or (name in seen and extras <= seen[name]):
            continue
        if name not in seen:
            yield _wheel_of(package, name)
        seen[name] = seen.get(name, set()) | extras
        wanted += _requirements(package, extras)


def _wheel_of(package: metadata.Distribution, name: str) -> tuple[str, bytes]:
    paths = [path for path in package.files or () if path.parts[0] != ".." and "__pycache__" not in path.parts]
    files = {path.as_posix(): path.read_binary() for path in paths if Path(path.locate()).is_file()}
    [info] = {path.parts[0] for path in paths if path.parts[0].endswith(".dist-info")}
    tags = [each.split("-") for each in re.findall(r"^Tag: (\S+)", package.read_text("WHEEL") or "", re.MULTILINE)]
    tag = "-".join([".".join(sorted(set(parts))) for parts in zip(*tags, strict=True)])
    return f"{name}-{package.version}-{tag}.whl", _packed(files, info)


def _packed(files: Mapping[str, bytes], info: str) -> bytes:
    packed, record = io.BytesIO(), []
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as wheel:
        for name, content in files.items():
            if name.removeprefix(f"{info}/") not in _OF_AN_INSTALLATION:
                wheel.writestr(name, content)
                digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
                record.append(f'"{name}",sha256={digest},{len(content)}\n')
        wheel.writestr(f"{info}/RECORD", "".join([*record, f"{info}/RECORD,,\n"]))
    return packed.getvalue()
