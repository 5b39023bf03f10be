"""Narrows the variables of Kafka's Docker images to the settings of a test cluster's node."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.text_formats.json_file import read_text
from raftkafka.operations.variables import translation
from raftkafka.operations.variables.translation import (
    NODE_IDS,
    PROTOCOLS,
    TOPICS,
    Value,
    content_of,
    key_of,
    translate,
)
from raftkafka.settings.files.findings import Level
from raftkafka.settings.files.java_options import JAAS_FILE, jaas_path, system_properties
from raftkafka.settings.files.recognition import SHAPING, is_read
from raftkafka.settings.providers import Providers, is_provider_key
from raftkafka.settings.security import server_jaas
from raftkafka.settings.security.jaas import parse_file
from raftkafka.settings.security.key_forms import PREFIX
from raftkafka.testing.container_files import ContainerFiles
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.properties import OWN_KEYS, REGISTRY_LISTENER

_OWN_PREFIX: Final = f"{PREFIX}plaintext."


def properties_of(
    environment: Mapping[str, object], *, listener: str, protocol: str, volumes: Mapping[str, Path]
) -> tuple[dict[str, str], list[str]]:
    """The settings, and a list of the variables and volumes without effect. Raises ClusterError.

    The node has one listener, named PLAINTEXT whatever its protocol is. It takes the settings of the container's `listener`.
    """
    found: dict[str, str] = {}
    variables = {name: str(value) for name, value in environment.items()}
    files = ContainerFiles(volumes, variables)
    try:
        translated = translate(files, listeners=[listener])
    except ConfigurationError as error:
        raise ClusterError(str(error)) from None
    providers = Providers({key: value.text for key, value in translated.settings.items()}, files)
    for _, text in providers.mistakes():
        raise ClusterError(text)
    prefix = f"{PREFIX}{listener.lower()}."
    idle = {value.origin for key, value in translated.extras.items() if key != TOPICS}
    idle |= {value.origin for value in translated.unused.values()} | {name for name in variables if not key_of(name)}
    for key, value in translated.settings.items():
        if key == PROTOCOLS:
            protocol = dict(re.findall(r"(\w+)\s*:\s*(\w+)", value.text)).get(listener, protocol)
        elif is_provider_key(key) or key in NODE_IDS:
            continue
        elif _applies(key, prefix) and not (key == "object.store.url" and value.text.startswith("file:")):
            text = _resolved(providers, value.origin, value.text) if is_read(key) else value.text
            found[key.replace(prefix, _OWN_PREFIX)] = files.on_host(text)
        else:
            idle.add(value.origin)
    unused = [
        f"the variable {name}"
        for name, value in variables.items()
        if name in idle and JAAS_FILE not in system_properties({name: value})
    ]
    for mechanism, module in _of_jaas_file(files, listener, has_logins=protocol.startswith("SASL")).items():
        found.setdefault(f"{_OWN_PREFIX}{mechanism.lower()}.{server_jaas.KEY}", module)
    if protocol != "PLAINTEXT":
        found[PROTOCOLS] = f"PLAINTEXT:{protocol}"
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
        sections = parse_file(content_of(path, "KAFKA_OPTS", files).text.encode(), source=path, properties=properties)
    except (ValueError, ConfigurationError) as error:
        raise ClusterError(f"KAFKA_OPTS: {str(error).removeprefix('KAFKA_OPTS: ')}") from None
    modules = server_jaas.section_of(sections, listener) if has_logins else ()
    for module in modules:
        for level, text in server_jaas.objections(module):
            if level is Level.ERROR:
                raise ClusterError(f"{path}:{module.line}: {text}")
    return server_jaas.as_settings(modules)


def node_id_of(environment: Mapping[str, object]) -> int:
    """The id in KAFKA_NODE_ID or KAFKA_BROKER_ID. It is 1 without them, and for -1, which asks Kafka to choose one."""
    given = {key_of(name): (name, str(value).strip()) for name, value in environment.items()}
    name, value = next((given[key] for key in NODE_IDS if key in given), ("", "-1"))
    if value != "-1" and not value.isdecimal():
        raise ClusterError(f"{name}: {value!r} is not a node id")
    return 1 if value == "-1" else int(value)


def _applies(key: str, prefix: str) -> bool:
    """False for settings that describe the container's own addresses, roles and further listeners."""
    is_other_listener = key.startswith(PREFIX) and not key.startswith(prefix)
    return not (key in {*OWN_KEYS, *SHAPING, REGISTRY_LISTENER} or key.startswith("zookeeper.") or is_other_listener)


def topics_of(environment: Mapping[str, object]) -> list[tuple[str, int, dict[str, str]]]:
    """The name, partition count and configs of each topic in KAFKA_CREATE_TOPICS."""
    given = {key_of(name): Value(text=str(value), origin=name) for name, value in environment.items()}
    try:
        return [(name, partitions, configs) for name, partitions, _, configs in translation.topics_of(given)]
    except ConfigurationError as error:
        raise ClusterError(str(error)) from None


def read_env_file(path: Path) -> dict[str, str]:
    """Lines of `NAME=value`, with optional `export`, quotes and comments."""
    found = {}
    for number, line in enumerate(map(str.strip, read_text(str(path), SETTINGS).splitlines()), 1):
        if line and not line.startswith("#"):
            match = re.fullmatch(r"""(?:export\s+)?(\w+)\s*=\s*(["']?)(.*?)\2(?:\s+#.*)?""", line)
            if match is None:
                raise ClusterError(f"{path}:{number}: expected NAME=value")
            found[match[1]] = match[3]
    return found
