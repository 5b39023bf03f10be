"""Translates variables into settings, for the image's entry point and for `KafkaContainer`. Pure.

Invariant: a variable that is named like a security setting stays among the settings even if it is unknown, so that the
node refuses it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.model.text_files import text_of
from raftkafka.settings.files import properties
from raftkafka.settings.files.recognition import is_known
from raftkafka.settings.files.surroundings import Surroundings
from raftkafka.settings.security.key_forms import PREFIX, is_about_security

PROTOCOLS: Final = "listener.security.protocol.map"
NODE_IDS: Final = ("node.id", "broker.id")
TOPICS: Final = "create.topics"

_SEPARATORS: Final = {"_": ".", "__": "_", "___": "-"}
_CLUSTER_IDS: Final = ("cluster.id", "kraft.cluster.id")
_EXTRAS: Final = re.compile(
    r"create\.topics|cluster\.secret|http\.auth\.token|initial\.controllers|certificate\.password"
    r"|(client|broker|inter\.broker|controller)\.(user|password)s?|tls\.(type|truststore\.file|(.+\.)?client\.auth)"
)
"""Keys that only the start script of an image reads."""
_NO_SETTING: Final = re.compile(r"security\.protocol|listener\.name\.[^.]+")
"""These look like security settings. One is for the tools of an image, and the other only names a listener."""
_FOR_TOOLS: Final = re.compile(r"KAFKA_SCHEMA_REGISTRY_(?!LISTENER)\w+")
"""Compose files set these for other programs, so they must not make a node contact a registry. KAFKA_CFG_* does."""
_SERVICE_LINK: Final = re.compile(r"\w+_(SERVICE_HOST|SERVICE_PORT\w*|PORT_\d+_(TCP|UDP|SCTP)\w*)=.*|\w+_PORT=\w+://.*")
"""Kubernetes sets such variables for each service, and a service is often named `kafka`."""

_SECRETS: Final = "/etc/kafka/secrets"
"""The images of Confluent and Apache look here for the files that the variables below name."""
_STORE_NAMES: Final = {f"ssl.{each}.filename": f"ssl.{each}.location" for each in ("keystore", "truststore")}
_PASSWORD_FILES: Final = {
    f"ssl.{each}.credentials": f"ssl.{each}.password" for each in ("key", "keystore", "truststore")
}


@frozen
class Value:
    """The text of a setting. `origin` names its variable, or its line in a file, for messages."""

    text: str
    origin: str


@frozen
class Translation:
    """All three map a key to its value: the node's settings, the start script's own, and those that nothing reads."""

    settings: Mapping[str, Value]
    extras: Mapping[str, Value]
    unused: Mapping[str, Value]


def translate(surroundings: Surroundings, *, listeners: Iterable[str] = (), has_escapes: bool = False) -> Translation:
    """`listeners` are the names of listeners that the variables may not list. Raises ConfigurationError.

    Kafka's images write the values to a properties file. With `has_escapes`, a backslash means what it would mean there.
    """
    given = dict(_by_key(surroundings.environment))
    listed = ",".join(given[key].text for key in ("listeners", "advertised.listeners", PROTOCOLS) if key in given)
    names = sorted({*listeners, *re.findall(r"(?:^|,)\s*([\w.-]+)\s*:", listed)}, key=len, reverse=True)
    settings: dict[str, Value] = {}
    derived: dict[str, Value] = {}
    extras: dict[str, Value] = {}
    unused: dict[str, Value] = {}
    for spelt, found in given.items():
        key, value = _with_prefix_restored(spelt, names), found
        if _FOR_TOOLS.fullmatch(found.origin):
            unused[key] = value
            continue
        if key.endswith(".file") and not _is_read(key) and _is_read(key.removesuffix(".file")):
            key, value = key.removesuffix(".file"), content_of(value.text, value.origin, surroundings)
        if key in _STORE_NAMES:
            derived[_STORE_NAMES[key]] = Value(text=f"{_SECRETS}/{value.text}", origin=value.origin)
        elif key in _PASSWORD_FILES:
            derived[_PASSWORD_FILES[key]] = content_of(f"{_SECRETS}/{value.text}", value.origin, surroundings)
        elif key in _CLUSTER_IDS:
            derived["initial.cluster.id"] = value
        elif _EXTRAS.fullmatch(key):
            extras[key] = value
        elif is_known(key) or (is_about_security(key) and not _NO_SETTING.fullmatch(key)):
            settings[key] = _unescaped(value) if has_escapes and value is found else value
        else:
            unused[key] = value
    return Translation(settings=settings | derived, extras=extras, unused=unused)


def key_of(variable: str) -> str:
    """The key that a variable stands for, or "" if it is not one of Kafka's."""
    if variable == "CLUSTER_ID":
        return "cluster.id"
    if not variable.startswith("KAFKA_"):
        return ""
    name = variable.removeprefix("KAFKA_").removeprefix("CFG_").lower()
    return re.sub("_{1,3}", lambda match: _SEPARATORS[match[0]], name)


def content_of(path: str, variable: str, surroundings: Surroundings) -> Value:
    """The text of the file that a variable names, without its last line break. Raises ConfigurationError."""
    try:
        return Value(text=text_of(surroundings.read(path)).rstrip("\r\n"), origin=variable)
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else f"it {error}"
        raise ConfigurationError(f"{variable}: {path} cannot be read ({why}); is it in a volume?") from None


def topics_of(extras: Mapping[str, Value]) -> list[tuple[str, int, int, dict[str, str]]]:
    """Name, partitions, replicas (-1 if not given) and configs of KAFKA_CREATE_TOPICS. Raises ConfigurationError."""
    topics = []
    for entry in extras[TOPICS].text.replace(",", " ").split() if TOPICS in extras else ():
        match = re.fullmatch(r"([^:]+)(?::(\d{1,9})(?::(\d{1,4})(?::(\w+))?)?)?", entry)
        if match is None:
            raise ConfigurationError(f"{extras[TOPICS].origin}: {entry!r} is not NAME:PARTITIONS:REPLICAS[:POLICY]")
        configs = {"cleanup.policy": match[4]} if match[4] else {}
        topics.append((match[1], int(match[2] or 1), int(match[3] or -1), configs))
    return topics


def _by_key(environment: Mapping[str, str]) -> Iterator[tuple[str, Value]]:
    """KAFKA_CFG_* come last, so they override the others."""
    for name in sorted(environment, key=lambda name: name.startswith("KAFKA_CFG_")):
        key, text = key_of(name), environment[name].strip()
        # Compose passes an unset variable on as an empty one. An empty security setting may have a meaning of its own.
        is_set = text or (is_about_security(key) and key not in _STORE_NAMES | _PASSWORD_FILES)
        if key and is_set and not _SERVICE_LINK.fullmatch(f"{name}={text}"):
            yield key, Value(text=text, origin=name)


def _unescaped(value: Value) -> Value:
    """Unlike in a file, a line break without a backslash stays in the value."""
    if "\\" not in value.text:
        return value
    lines = re.sub(r"\\.|\r?\n", lambda found: found[0] if found[0][0] == "\\" else r"\n", value.text, flags=re.DOTALL)
    return Value(text=properties.parse(f"key={lines}", source=value.origin)[0].value, origin=value.origin)


def _is_read(key: str) -> bool:
    return is_known(key) or _EXTRAS.fullmatch(key) is not None


def _with_prefix_restored(key: str, listeners: Iterable[str]) -> str:
    """Variables often have one underscore for the `_` or `-` in the name of a listener or mechanism."""
    if not key.startswith(PREFIX):
        return key
    rest = re.sub(r"\.scram[._]sha[._](256|512)\.", r".scram-sha-\1.", key.removeprefix(PREFIX))
    # The longest name that leaves a known key wins: in `sasl.ssl.key.password`, the listener is SASL and not SASL_SSL.
    for name in listeners:
        if spelt := re.match(re.sub("[._-]", "[._-]", name.lower()) + r"\.", rest):
            restored = f"{PREFIX}{name.lower()}.{rest[spelt.end() :]}"
            if is_known(restored):
                return restored
    return PREFIX + rest
