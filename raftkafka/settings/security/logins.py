"""The values of Kafka's `sasl.*` keys, and of the keys that name Java classes for logins."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from raftkafka.model.rights import SCRAM_MECHANISMS
from raftkafka.settings import parsers
from raftkafka.settings.sasl import MECHANISMS, OAUTHBEARER, PLAIN

PACKAGE: Final = "org.apache.kafka.common.security"
_NO_JAVA: Final = "Java classes cannot be loaded, so the checks of this one would not run; remove this line"

_SERVER_HANDLERS: Final[Mapping[str, tuple[str, ...]]] = {
    PLAIN: ("plain.internals.PlainServerCallbackHandler",),
    **dict.fromkeys(SCRAM_MECHANISMS, ("scram.internals.ScramServerCallbackHandler",)),
    OAUTHBEARER: (
        "oauthbearer.OAuthBearerValidatorCallbackHandler",
        "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
    ),
}
"""The classes in `PACKAGE` that check a login as a node does."""


def mechanisms(text: str) -> tuple[str, ...]:
    found = tuple([each.upper() for each in parsers.split_list(text)])
    unknown = [each for each in found if each not in MECHANISMS]
    if unknown or not found:
        raise ValueError(f"the supported mechanisms are {', '.join(MECHANISMS)}, not {', '.join(unknown) or 'none'}")
    return found


def _url(text: str) -> str:
    if text and not re.match(r"https?://[^/]|file:", text):
        raise ValueError(f"must begin with https:// or file:, not {text!r}")
    return text


def _one_of_classes(*names: str) -> parsers.Parser:
    """Accept these classes of `PACKAGE`, and an empty value."""

    def parse(text: str) -> str:
        if text and text not in [f"{PACKAGE}.{each}" for each in names]:
            raise ValueError(f"{text}: {_NO_JAVA}" + (f", or set {PACKAGE}.{names[0]}" if names else ""))
        return text

    return parse


def _login_class(text: str) -> str:
    """Kafka's own classes only obtain a broker's credentials, which the cluster secret replaces."""
    if text and not text.startswith(f"{PACKAGE}."):
        raise ValueError(
            f"{text}: Java classes cannot be loaded; remove this line: nodes log in with the cluster secret"
        )
    return text


def _server_handler(text: str) -> tuple[str, ...]:
    """The mechanisms that this class can serve."""
    served = [
        name for name, known in _SERVER_HANDLERS.items() if text in ["", *[f"{PACKAGE}.{each}" for each in known]]
    ]
    if not served:
        users = "create users with rk user set, or check tokens with sasl.oauthbearer.jwks.endpoint.url"
        raise ValueError(f"{text}: {_NO_JAVA}, and {users}")
    return tuple(served)


KEYS: Final[Mapping[str, parsers.Parser]] = {
    "sasl.enabled.mechanisms": mechanisms,
    "sasl.jaas.config": str,
    "sasl.server.max.receive.size": parsers.integer(1),
    "connections.max.reauth.ms": parsers.integer(0, parsers.INT64_MAX),
    "sasl.oauthbearer.jwks.endpoint.url": _url,
    "sasl.oauthbearer.jwks.endpoint.refresh.ms": parsers.duration(1),
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": parsers.integer(0, parsers.INT64_MAX),
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": parsers.integer(0, parsers.INT64_MAX),
    "sasl.oauthbearer.expected.audience": parsers.names,
    "sasl.oauthbearer.expected.issuer": str,
    "sasl.oauthbearer.allow.unverified.audience": parsers.boolean,
    "sasl.oauthbearer.allow.unverified.issuer": parsers.boolean,
    "sasl.oauthbearer.clock.skew.seconds": parsers.integer(0),
    "sasl.oauthbearer.scope.claim.name": parsers.word,
    "sasl.oauthbearer.sub.claim.name": parsers.word,
    "sasl.oauthbearer.jwt.validator.class": _one_of_classes(
        "oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator"
    ),
    "sasl.oauthbearer.jwt.retriever.class": _login_class,
    "sasl.login.class": _login_class,
    "sasl.login.callback.handler.class": _login_class,
    "sasl.client.callback.handler.class": _login_class,
    "principal.builder.class": _one_of_classes(
        "authenticator.DefaultKafkaPrincipalBuilder", "auth.DefaultPrincipalBuilder"
    ),
    "security.providers": _one_of_classes(),
    "sasl.server.callback.handler.class": _server_handler,
}
