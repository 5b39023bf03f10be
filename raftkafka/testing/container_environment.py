"""Translates the environment variables of Kafka's Docker images into the settings of a node. Layer 6."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.settings import server_jaas
from raftkafka.model.settings.findings import Level
from raftkafka.model.settings.jaas import parse_file
from raftkafka.model.settings.java_options import JAAS_FILE, jaas_path, system_properties
from raftkafka.model.settings.key_forms import PREFIX, is_about_security
from raftkafka.model.settings.providers import Providers, is_provider_key
from raftkafka.model.settings.recognition import SHAPING, is_known, is_read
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

_OWN_PREFIX: Final = f"{PREFIX}plaintext."


def properties_of(
    environment: Mapping[str, object], *, listener: str, protocol: str, volumes: Mapping[str, Path]
) -> tuple[dict[str, str], list[str]]:
    """The settings, and a list of the variables and volumes without effect. Raises ClusterError.

    The node has one listener, named PLAINTEXT whatever its protocol is. It takes the settings of the container's `listener`.
    """
    found: dict[str, str] = {}
    unused: list[str] = []
    variables = {name: str(value) for name, value in environment.items()}
    files = ContainerFiles(volumes, variables)
    providers = Providers({_key_of(name): value for name, value in variables.items()}, files)
    for _, text in providers.mistakes():
        raise ClusterError(text)
    prefix = f"{PREFIX}{listener.lower()}."
    for name, value in variables.items():
        key = _key_of(name)
        if key == _PROTOCOLS:
            protocol = dict(re.findall(r"(\w+)\s*:\s*(\w+)", value)).get(listener, protocol)
        elif key in _STORE_NAMES:
            found[_STORE_NAMES[key]] = files.on_host(f"{_SECRETS}/{value}")
        elif key in _PASSWORD_FILES:
            found[_PASSWORD_FILES[key]] = files.text(f"{_SECRETS}/{value}", variable=name).rstrip("\r\n")
        elif name in _CLUSTER_IDS:
            found["initial.cluster.id"] = value
        elif is_provider_key(key) or JAAS_FILE in system_properties({name: value}):
            continue
        elif _applies(key, prefix):
            found[key.replace(prefix, _OWN_PREFIX)] = files.on_host(
                _resolved(providers, name, value) if is_read(key) else value
            )
        elif name != _TOPICS and key not in _NODE_IDS:
            unused.append(f"the variable {name}")
    for mechanism, module in _of_jaas_file(files, listener, has_logins=protocol.startswith("SASL")).items():
        found.setdefault(f"{_OWN_PREFIX}{mechanism.lower()}.{server_jaas.KEY}", module)
    if protocol != "PLAINTEXT":
        found[_PROTOCOLS] = f"PLAINTEXT:{protocol}"
    return found, unused + [f"the volume {each}" for each in sorted(files.unused)]


def _resolved(providers: Providers, variable: str, value: str) -> str:
    """Placeholders refer to the container's variables and volumes, which the node does not see."""
    try:
        return providers.resolve(value).strip()
    except ValueError as error:
        raise ClusterError(f"{variable}: {error}") from None


def _of_jaas_file(files: ContainerFiles, listener: str, *, has_logins: bool) -> dict[str, str]:
    """The listener's login modules by mechanism."""
    properties = system_properties(files.environment)
    try:
        path = jaas_path(properties)
        if path is None:
            return {}
        sections = parse_file(files.text(path, variable="KAFKA_OPTS").encode(), source=path, properties=properties)
    except (ValueError, ConfigurationError) as error:
        raise ClusterError(f"KAFKA_OPTS: {error}") from None
    modules = server_jaas.section_of(sections, listener) if has_logins else ()
    for module in modules:
        for level, text in server_jaas.objections(module):
            if level is Level.ERROR:
                raise ClusterError(f"{path}:{module.line}: {text}")
    return server_jaas.as_settings(modules)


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


def _applies(key: str, prefix: str) -> bool:
    """False for settings that describe the container's own addresses, roles and further listeners.

    An unknown security key applies, so that the node refuses it. `security.protocol` is for the image's own tools.
    """
    is_other_listener = key.startswith(PREFIX) and not key.startswith(prefix)
    is_wanted = is_known(key) or (is_about_security(key) and key != "security.protocol")
    return is_wanted and not (key in OWN_KEYS | SHAPING or key.startswith("zookeeper.") or is_other_listener)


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
