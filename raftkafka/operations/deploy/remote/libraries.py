"""The wheels of the locked libraries for a host, which this machine's pip fetches.

Invariant: nothing here depends on the libraries that this machine has installed, or on its system.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, Self

from packaging import tags
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name, parse_wheel_filename

from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy.packaged import WITHOUT_WHEELS
from raftkafka.operations.terminal.output import say

_SETS: Final = frozenset({"runtime", "registry", "otel"})
"""The sets of the lock that a node can use."""
_OLD_TAGS: Final = {17: "manylinux2014", 12: "manylinux2010", 5: "manylinux1"}
"""By the minor version of glibc 2."""


class SupplyError(RaftKafkaError):
    """This machine cannot give a host a working program."""


@frozen
class Target:
    """A kind of host, with CPython on Linux."""

    python: tuple[int, int]
    machine: str
    glibc: tuple[int, int]

    @classmethod
    def of(cls, probed: Mapping[str, str]) -> Self:
        """From the facts of deploy/prerequisites.sh. Raises SupplyError."""
        python = re.match(r"\.cpython-3(\d+)-", probed["suffix"])
        glibc = re.match(r"glibc (\d+)\.(\d+)", probed["libc"])
        if python is None:
            raise SupplyError(f"{probed['python']} is not CPython with the GIL: {probed['get-python']}")
        if glibc is None:
            raise SupplyError("its C library is not glibc, and some libraries have no wheels for another one")
        return cls(python=(3, int(python[1])), machine=probed["machine"], glibc=(int(glibc[1]), int(glibc[2])))

    def __str__(self) -> str:
        return "Python {}.{} on {} with glibc {}.{}".format(*self.python, self.machine, *self.glibc)

    @property
    def abi(self) -> str:
        return "cp{}{}".format(*self.python)

    def platforms(self) -> Iterator[str]:
        """The best first."""
        for minor in range(self.glibc[1], min(_OLD_TAGS) - 1, -1):
            yield f"manylinux_2_{minor}_{self.machine}"
            if minor in _OLD_TAGS:
                yield f"{_OLD_TAGS[minor]}_{self.machine}"

    def accepted_tags(self) -> set[tags.Tag]:
        platforms = list(self.platforms())
        compiled = tags.cpython_tags(self.python, [self.abi], platforms)
        return {*compiled, *tags.compatible_tags(self.python, self.abi, platforms)}


class Libraries:
    """`lock` is the text of requirements.lock. `at_hand` are wheels by their file names, which need not be fetched."""

    def __init__(self, lock: str, at_hand: Mapping[str, bytes]) -> None:
        self._lock, self._wheels = lock, dict(at_hand)

    def pins(self, target: Target) -> list[Requirement]:
        version = "{}.{}".format(*target.python)
        host = {
            "sys_platform": "linux",
            "platform_system": "Linux",
            "platform_machine": target.machine,
            "implementation_name": "cpython",
            "platform_python_implementation": "CPython",
            "python_version": version,
            "python_full_version": f"{version}.0",
        }
        lines = [line.partition("  # ") for line in self._lock.splitlines()]
        pins = [Requirement(pin) for pin, _, sets in lines if _SETS.intersection(sets.split())]
        return [pin for pin in pins if pin.marker is None or pin.marker.evaluate(host)]

    def wheels(self, target: Target) -> dict[str, bytes]:
        """One for each library, by its file name. Raises SupplyError."""
        pins = self.pins(target)
        if missing := [pin for pin, name in self._fitting(pins, target) if name is None]:
            say(f"fetching {len(missing)} libraries for {target}")
            self._fetch(missing, target)
        chosen = {}
        for pin, name in self._fitting(pins, target):
            if name is None:
                raise SupplyError(f"pip has given no wheel of {pin.name}{pin.specifier} that fits {target}")
            chosen[name] = self._wheels[name]
        return chosen

    def _fitting(self, pins: Sequence[Requirement], target: Target) -> Iterator[tuple[Requirement, str | None]]:
        accepted, files = target.accepted_tags(), {name: parse_wheel_filename(name) for name in self._wheels}
        for pin in pins:
            names = [
                name
                for name, (library, version, _, its_tags) in files.items()
                if library == canonicalize_name(pin.name) and version in pin.specifier and its_tags & accepted
            ]
            yield pin, max(names, default=None)

    def _fetch(self, pins: Sequence[Requirement], target: Target) -> None:
        built = [f"{pin.name}{pin.specifier}" for pin in pins if pin.name in WITHOUT_WHEELS]
        published = [f"{pin.name}{pin.specifier}" for pin in pins if pin.name not in WITHOUT_WHEELS]
        kind = ["--python-version={}.{}".format(*target.python), "--implementation=cp", f"--abi={target.abi}"]
        kind += [f"--platform={each}" for each in target.platforms()]
        with TemporaryDirectory(prefix="rk-deploy-") as directory:
            lock = Path(directory, "requirements.lock")
            lock.write_text(self._lock, encoding="utf-8")
            if published:
                _pip(target, "download", "--only-binary=:all:", f"--dest={directory}", *kind, *published)
            if built:
                # pip's configuration may forbid sources, which are all that these libraries have.
                sources = ["--only-binary=:none:", f"--build-constraint={lock.as_uri()}"]
                _pip(target, "wheel", *sources, f"--wheel-dir={directory}", *built)
            self._wheels |= {path.name: path.read_bytes() for path in Path(directory).glob("*.whl")}


def _pip(target: Target, command: str, *words: str) -> None:
    """It uses the operator's index, but no wishes for the versions in the operator's own environments."""
    line = [sys.executable, "-P", "-m", "pip", command, "--quiet", "--no-deps", "--disable-pip-version-check", *words]
    variables = {**os.environ, "PIP_CONSTRAINT": os.devnull, "PIP_REQUIRE_VIRTUALENV": "0", "PIP_NO_INPUT": "1"}
    done = subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, env=variables, check=False)
    if done.returncode:
        for text in (done.stdout + done.stderr).decode(errors="replace").strip().splitlines():
            say(f"pip: {text}")
        raise SupplyError(
            f"pip could not get the libraries for {target}. Without a package index, give --archive (see make dist)"
        )
