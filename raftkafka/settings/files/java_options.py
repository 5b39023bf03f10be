"""The system properties that Kafka's scripts would give to their JVM, such as the name of the JAAS file."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from typing import Final
from urllib.parse import unquote

JAAS_FILE: Final = "java.security.auth.login.config"

_VARIABLES: Final = (
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
    "_JAVA_OPTIONS",
)
"""The JVM reads these itself, or Kafka's scripts pass them on. A later variable overrides an earlier one."""
_FROM_THE_SHELL: Final = {"user.home": "HOME", "user.name": "USER", "user.dir": "PWD"}
_PLACEHOLDER: Final = re.compile(r"(?s)\$\{(?:\{.*?(?:\}\}|\Z)|(?P<name>[^}]*)\})")


def system_properties(environment: Mapping[str, str]) -> dict[str, str]:
    """The options `-Dname=value` in KAFKA_OPTS and similar variables, and the properties that every JVM has."""
    found = {name: environment[variable] for name, variable in _FROM_THE_SHELL.items() if variable in environment}
    found["file.separator"] = "/"
    for variable in _VARIABLES:
        for word in _words(environment.get(variable, "")):
            if word.startswith("-D"):
                name, _, value = word[2:].partition("=")
                found[name] = value
    return found


def _words(options: str) -> list[str]:
    try:
        return shlex.split(options)
    except ValueError:  # A quote without a partner is an ordinary character for Kafka's scripts.
        return options.split()


def jaas_path(properties: Mapping[str, str]) -> str | None:
    """The JAAS file that the system properties name, as a path or a `file:` URL. Raises ValueError."""
    if not properties.get(JAAS_FILE):
        return None
    # With a second "=", Java reads no other JAAS files.
    path = expanded(properties[JAAS_FILE].removeprefix("="), properties)
    return unquote(re.sub(r"^file:(?://(?:localhost)?(?=/))?", "", path)) if path.startswith("file:") else path


def expanded(text: str, properties: Mapping[str, str]) -> str:
    """Replace each `${name}` by that system property. `${{...}}` stays as it is.

    Raises:
        ValueError: a property is not set. The message omits its name, which may be part of a password.
    """

    def value(found: re.Match[str]) -> str:
        name = found["name"]
        if name is None:
            return found[0]
        if name == "/":
            return name
        if name not in properties:
            raise ValueError("${...} names a system property that is not set; add -Dname=value to KAFKA_OPTS")
        return properties[name]

    return _PLACEHOLDER.sub(value, text)
