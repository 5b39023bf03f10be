"""Stops the start of a container whose variables ask for a protection that a node would not give. Pure.

`reading` refuses the security settings that it knows. These checks cover what it never sees or only warns about.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.variables.defaults import protocols_of
from raftkafka.operations.variables.translation import PROTOCOLS, Value
from raftkafka.settings.files.java_options import system_properties
from raftkafka.settings.files.recognition import similar
from raftkafka.settings.kafka_keys import UNENFORCED
from raftkafka.settings.security.key_forms import is_about_security

_PROTECTIONS: Final = re.compile(r"(tls|ldap|kerberos|acls?|jaas|confluent\.(authorizer|metadata\.server))\.")
_HARMLESS: Final = re.compile(
    r"(confluent|jmx|log4j|tools|heap|jvm|gc|rest|metric)\.|(opts|enable\.kraft|client\.listener\.name)$"
    r"|schema\.registry\.(?!listener)"
)
"""Variables for the JVM, for Confluent's additions and for the tools of an image."""
_TLS_RESTRICTIONS: Final = ("jdk.tls.", "jdk.certpath.", "com.sun.net.ssl.", "java.security.properties")
_SECURED: Final = re.compile(r"(?i)SSL|SASL")
_LIKENESS: Final = 0.85


def is_harmless(key: str) -> bool:
    """Whether an unused key is a known one that cannot matter to a node. Any other may be a typing error."""
    return _HARMLESS.match(key) is not None


def check(settings: Mapping[str, Value], unused: Mapping[str, Value], environment: Mapping[str, str]) -> None:
    """Raises ConfigurationError."""
    for key, value in unused.items():
        meant = None if is_harmless(key) else similar(key, cutoff=_LIKENESS)
        is_about_protocols = meant == PROTOCOLS and _SECURED.search(value.text)
        if is_about_protocols or (meant is not None and is_about_security(meant) and not is_about_security(key)):
            raise ConfigurationError(f"{value.origin}: unknown key '{key}'; did you mean '{meant}'?")
        if _PROTECTIONS.match(key):
            raise ConfigurationError(f"{value.origin}: this security variable is not supported; correct or remove it")
    for key in UNENFORCED.keys() & settings.keys():
        raise ConfigurationError(
            f"{settings[key].origin}: Java classes cannot be loaded; without it, {UNENFORCED[key]}"
        )
    protocols = protocols_of(settings, with_controllers=False)
    if environment.get("ALLOW_PLAINTEXT_LISTENER", "").lower() in {"no", "false", "0"}:
        for name in (name for name, protocol in protocols.items() if protocol == "PLAINTEXT"):
            raise ConfigurationError(
                f"ALLOW_PLAINTEXT_LISTENER forbids the listener {name}, which has no TLS or logins"
            )
    if any(each.endswith("SSL") for each in protocols.values()):
        for name in (name for name in system_properties(environment) if name.startswith(_TLS_RESTRICTIONS)):
            raise ConfigurationError(f"the Java option -D{name} cannot restrict TLS here; use the ssl.* settings")
