"""Translates the environment variables of Kafka's Docker images into the settings of a node. Layer 6."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import Final

from raftkafka.model.settings.recognition import SHAPING, is_known
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.properties import OWN_KEYS

_TOPICS: Final = "KAFKA_CREATE_TOPICS"
_PROTOCOLS: Final = "listener.security.protocol.map"
_SEPARATORS: Final = {"_": ".", "__": "_", "___": "-"}


def properties_of(
    environment: Mapping[str, object], *, listener: str, protocol: str, volumes: Mapping[str, Path]
) -> tuple[dict[str, str], list[str]]:
    """The settings, and a list of the variables and volumes without effect.

    The node has one listener, named PLAINTEXT whatever its protocol is. It takes the settings of the container's `listener`.
    """
    found: dict[str, str] = {}
    unused: list[str] = []
    idle_volumes = set(volumes)
    for name, given in environment.items():
        key = _key_of(name).replace(f"listener.name.{listener.lower()}.", "listener.name.plaintext.")
        value = str(given)
        if key == _PROTOCOLS:
            protocol = dict(re.findall(r"(\w+)\s*:\s*(\w+)", value)).get(listener, protocol)
        elif _applies(key):
            for inside, host in volumes.items():
                if PurePosixPath(value).is_relative_to(inside):
                    value = str(host.absolute() / PurePosixPath(value).relative_to(inside))
                    idle_volumes.discard(inside)
                    break
            found[key] = value
        elif name != _TOPICS:
            unused.append(f"the variable {name}")
    if protocol != "PLAINTEXT":
        found[_PROTOCOLS] = f"PLAINTEXT:{protocol}"
    return found, unused + [f"the volume {each}" for each in sorted(idle_volumes)]


def _key_of(variable: str) -> str:
    if not variable.startswith("KAFKA_"):
        return ""
    name = variable.removeprefix("KAFKA_").removeprefix("CFG_").lower()
    return re.sub("_{1,3}", lambda match: _SEPARATORS[match[0]], name)


def _applies(key: str) -> bool:
    """False for settings that describe the container's own addresses, roles and further listeners."""
    is_other_listener = key.startswith("listener.name.") and not key.startswith("listener.name.plaintext.")
    return is_known(key) and not (key in OWN_KEYS | SHAPING or key.startswith("zookeeper.") or is_other_listener)


def topics_of(environment: Mapping[str, object]) -> list[tuple[str, int, dict[str, str]]]:
    """The name, partition count and configs of each topic in KAFKA_CREATE_TOPICS."""
    topics = []
    for entry in str(environment.get(_TOPICS, "")).replace(",", " ").split():
        match = re.fullmatch(r"([^:]+)(?::(\d+)(?::\d+(?::(\w+))?)?)?", entry)
        if match is None:
            raise ClusterError(f"{_TOPICS}: {entry!r} is not NAME:PARTITIONS:REPLICAS[:POLICY]")
        topics.append((match[1], int(match[2] or 1), {"cleanup.policy": match[3]} if match[3] else {}))
    return topics


def read_env_file(path: Path) -> dict[str, str]:
    """Lines of `NAME=value`, with optional `export`, quotes and comments."""
    found = {}
    for number, line in enumerate(map(str.strip, path.read_text(encoding="utf-8-sig").splitlines()), 1):
        if line and not line.startswith("#"):
            match = re.fullmatch(r"""(?:export\s+)?(\w+)\s*=\s*(["']?)(.*?)\2(?:\s+#.*)?""", line)
            if match is None:
                raise ClusterError(f"{path}:{number}: expected NAME=value")
            found[match[1]] = match[3]
    return found
