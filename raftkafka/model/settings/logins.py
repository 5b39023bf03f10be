"""How clients log in at a listener: `sasl.*` and the JAAS configs of Kafka's brokers. Layer 0.

As in Kafka, `listener.name.NAME.sasl...` overrides `sasl...`, and PLAIN users are defined in the JAAS config of the
listener. Users that are created while the cluster runs are stored in the metadata, and log in with PLAIN as well as
with SCRAM.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from raftkafka.model.settings import parsers
from raftkafka.model.settings.sasl import MECHANISMS, PLAIN, OAuthSettings, SaslSettings

_LOGIN_MODULE: Final = re.compile(
    r"\s*(?P<module>[\w.$]+)\s+(?:required|requisite|sufficient|optional)\b(?P<options>.*)", re.DOTALL
)
_OPTION: Final = re.compile(r'\s*(?P<name>[\w.-]+)\s*=\s*(?:"(?P<quoted>(?:\\.|[^"\\])*)"|(?P<plain>[^\s;"]+))')
_USER: Final = "user_"


def mechanisms(text: str) -> tuple[str, ...]:
    found = tuple([each.upper() for each in parsers.split_list(text)])
    unknown = [each for each in found if each not in MECHANISMS]
    if unknown or not found:
        raise ValueError(f"the supported mechanisms are {', '.join(MECHANISMS)}, not {', '.join(unknown) or 'none'}")
    return found


def plain_users(text: str) -> tuple[tuple[str, str], ...]:
    """The users in a JAAS config of `PlainLoginModule`: its options `user_NAME="password"`."""
    return tuple([(name.removeprefix(_USER), value) for name, value in jaas_options(text) if name.startswith(_USER)])


def jaas_options(text: str) -> tuple[tuple[str, str], ...]:
    """The options of the login module, `name="value"`. Raises ValueError."""
    found = _LOGIN_MODULE.fullmatch(text.strip().removesuffix(";"))
    if found is None:
        raise ValueError('is not of the form: PlainLoginModule required user_alice="her password";')
    options, at = found["options"], 0
    read: list[tuple[str, str]] = []
    while options[at:].strip():
        option = _OPTION.match(options, at)
        if option is None:
            raise ValueError(f'option {len(read) + 1} of the login module is not of the form name="value"')
        value = option["plain"] if option["quoted"] is None else re.sub(r"\\(.)", r"\1", option["quoted"])
        read.append((option["name"], value))
        at = option.end()
    return tuple(read)


def _url(text: str) -> str:
    if text and not re.match(r"https?://[^/]|file:", text):
        raise ValueError(f"must begin with https:// or file:, not {text!r}")
    return text


KEYS: Final[Mapping[str, parsers.Parser]] = {
    "sasl.enabled.mechanisms": mechanisms,
    "sasl.oauthbearer.jwks.endpoint.url": _url,
    "sasl.oauthbearer.jwks.endpoint.refresh.ms": parsers.duration(1),
    "sasl.oauthbearer.expected.audience": parsers.names,
    "sasl.oauthbearer.expected.issuer": str,
    "sasl.oauthbearer.clock.skew.seconds": parsers.integer(0),
    "sasl.oauthbearer.scope.claim.name": parsers.word,
    "sasl.oauthbearer.sub.claim.name": parsers.word,
}
JAAS: Final = "plain.sasl.jaas.config"
"""Valid only with a listener prefix, as in Kafka."""


def sasl_of(value: Callable[[str], Any], jaas: tuple[tuple[str, str], ...] | None, *, encrypts: bool) -> SaslSettings:
    """`value` gives the parsed value of a key, None where the file does not have it."""
    default = SaslSettings().mechanisms
    oauth = {
        "jwks_url": value("sasl.oauthbearer.jwks.endpoint.url"),
        "audiences": value("sasl.oauthbearer.expected.audience"),
        "issuer": value("sasl.oauthbearer.expected.issuer"),
        "clock_skew_s": value("sasl.oauthbearer.clock.skew.seconds"),
        "refresh_ms": value("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
        "scope_claim": value("sasl.oauthbearer.scope.claim.name"),
        "sub_claim": value("sasl.oauthbearer.sub.claim.name"),
    }
    return SaslSettings(
        mechanisms=value("sasl.enabled.mechanisms") or ((*default, PLAIN) if encrypts else default),
        plain_users=jaas or (),
        oauth=OAuthSettings(**{name: given for name, given in oauth.items() if given is not None}),
    )
