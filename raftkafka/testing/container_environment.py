"""Translates the environment variables of Kafka's Docker images into the settings of a node. Layer 6."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from raftkafka.model.settings.logins import JAAS
from raftkafka.model.settings.recognition import SHAPING, is_known
from raftkafka.testing.container_files import ContainerFiles
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.properties import OWN_KEYS

_TOPICS: Final = "KAFKA_CREATE_TOPICS"
_PROTOCOLS: Final = "listener.security.protocol.map"
_SEPARATORS: Final = {"_": ".", "__": "_", "___": "-"}
_NODE_IDS: Final = ("node.id", "broker.id")
_CLUSTER_IDS: Final = ("CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID")

_SECRETS: Final = "/etc/kafka/secrets"
"""The images of Confluent and Apache look here for the files that the variables below name."""
_STORE_NAMES: Final = {f"ssl.{each}.filename": f"ssl.{each}.location" for each in ("keystore", "truststore")}
_PASSWORD_FILES: Final = {
    f"ssl.{each}.credentials": f"ssl.{each}.password" for each in ("key", "keystore", "truststore")
}

_JAAS_OPTION: Final = re.compile(r"""-Djava\.security\.auth\.login\.config==?["']?([^\s"']+)""")
_QUOTED: Final = r'"(?:\\.|[^"\\])*"'


def properties_of(
    environment: Mapping[str, object], *, listener: str, protocol: str, volumes: Mapping[str, Path]
) -> tuple[dict[str, str], list[str]]:
    """The settings, and a list of the variables and volumes without effect. Raises ClusterError.

    The node has one listener, named PLAINTEXT whatever its protocol is. It takes the settings of the container's `listener`.
    """
    found: dict[str, str] = {}
    unused: list[str] = []
    files = ContainerFiles(volumes)
    for name, given in environment.items():
        key = _key_of(name).replace(f"listener.name.{listener.lower()}.", "listener.name.plaintext.")
        value = str(given)
        if key == _PROTOCOLS:
            protocol = dict(re.findall(r"(\w+)\s*:\s*(\w+)", value)).get(listener, protocol)
        elif key in _STORE_NAMES:
            found[_STORE_NAMES[key]] = files.on_host(f"{_SECRETS}/{value}")
        elif key in _PASSWORD_FILES:
            found[_PASSWORD_FILES[key]] = files.text(f"{_SECRETS}/{value}", variable=name).rstrip("\r\n")
        elif name == "KAFKA_OPTS" and (jaas := _JAAS_OPTION.search(value)):
            if module := _plain_module(files.text(jaas[1], variable=name), listener):
                found.setdefault(f"listener.name.plaintext.{JAAS}", module)
        elif name in _CLUSTER_IDS:
            found["initial.cluster.id"] = value
        elif _applies(key):
            found[key] = files.on_host(value)
        elif name != _TOPICS and key not in _NODE_IDS:
            unused.append(f"the variable {name}")
    if protocol != "PLAINTEXT":
        found[_PROTOCOLS] = f"PLAINTEXT:{protocol}"
    return found, unused + [f"the volume {each}" for each in sorted(files.unused)]


def _plain_module(jaas_file: str, listener: str) -> str | None:
    """The entry of PlainLoginModule in the section of the listener, or else in the section KafkaServer."""
    text = re.sub(rf"({_QUOTED})|//[^\n]*|/\*.*?\*/", lambda match: match[1] or " ", jaas_file, flags=re.DOTALL)
    sections = dict(re.findall(rf'([\w.-]+)\s*\{{((?:{_QUOTED}|[^"}}])*)\}}', text))
    section = sections.get(f"{listener.lower()}.KafkaServer", sections.get("KafkaServer", ""))
    module = re.search(rf'PlainLoginModule\s(?:{_QUOTED}|[^";])*', section)
    return None if module is None else module[0]


def node_id_of(environment: Mapping[str, object]) -> int:
    """The id in KAFKA_NODE_ID or KAFKA_BROKER_ID. It is 1 without them, and for -1, which asks Kafka to choose one."""
    given = {_key_of(name): (name, str(value).strip()) for name, value in environment.items()}
    name, value = next((given[key] for key in _NODE_IDS if key in given), ("", "-1"))
    if value != "-1" and not value.isdecimal():
        raise ClusterError(f"{name}: {value!r} is not a node id")
    return 1 if value == "-1" else int(value)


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
