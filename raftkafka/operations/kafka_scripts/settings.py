"""Converts Kafka client properties, from files or `key=value` arguments, to our clients' arguments.

A key is known if the client's constructor has a matching parameter (`fetch.min.bytes`, `fetch_min_bytes`). Other keys
cause a warning, as in Kafka. `operations.client_properties.security` handles the TLS and login keys.
"""

from __future__ import annotations

import inspect
from collections.abc import Collection, Iterable, Mapping
from typing import Any, Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.terminal.output import warn

_UNSET: Final = frozenset({"connect", "random", "clock", "partitioner", "bootstrap_servers", "options"})
"""Parameters that properties cannot set."""
_SERIALIZERS: Final = ("key.serializer", "value.serializer", "key.deserializer", "value.deserializer")
_ASSIGNORS: Final = {
    "RangeAssignor": "range",
    "RoundRobinAssignor": "roundrobin",
    "StickyAssignor": "sticky",
    "CooperativeStickyAssignor": "cooperative-sticky",
}
"""Maps Kafka's assignor classes to our names."""
_BYTES: Final = ("ByteArray", "String")


def words(pairs: Iterable[str]) -> dict[str, str]:
    """Parse `key=value` arguments; later ones win. Without `=` the value is empty, as in Kafka."""
    return {key: value for key, _, value in (pair.partition("=") for pair in pairs) if key}


def arguments_for(client: type, properties: Mapping[str, str], *, beside: Collection[str] = ()) -> dict[str, Any]:
    """Keyword arguments of `client` for the properties it knows; `beside` are keys that the caller reads itself.

    Raises:
        ConfigurationError: a value of the wrong type, or a certificate or login that cannot be used.
    """
    parameters = inspect.signature(client).parameters
    from raftkafka.operations.client_properties.security import client_properties, is_security_key, take_options

    given = client_properties(properties)
    # Security comes first: the lines of a private key that lack their backslashes must not be printed as unknown keys.
    arguments: dict[str, Any] = {**take_options(given)}
    for key in given.untaken:
        name = key.replace(".", "_")
        if key in beside or key == "bootstrap.servers" or is_security_key(key):
            continue
        value = given.take(key) or ""
        if key == "partition.assignment.strategy" and name in parameters:
            classes = [each.strip().rpartition(".")[2] for each in value.split(",")]
            arguments[name] = [_ASSIGNORS.get(each, each) for each in classes]
        elif name in parameters and name not in _UNSET:
            arguments[name] = _value(key, value, str(parameters[name].annotation))
        elif not (key in _SERIALIZERS and any(word in value for word in _BYTES)):
            warn(f"The configuration '{key}' was supplied but isn't a known config.")
    return arguments


def _value(key: str, value: str, annotation: str) -> str | int | bool:
    text = value.strip()
    if "bool" in annotation:
        if text.lower() not in {"true", "false"}:
            raise ConfigurationError(
                f"Invalid value {value} for configuration {key}: Expected value to be either true or false"
            )
        return text.lower() == "true"
    if "str" in annotation:
        return text
    try:
        return int(text)
    except ValueError:
        raise ConfigurationError(f"Invalid value {value} for configuration {key}: Not a number of type INT") from None
