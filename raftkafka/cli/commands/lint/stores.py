"""The part of `rk lint` that opens keystores, truststores and the key sets of token issuers.

Nothing here is an error: the node may run on another machine, which has other files under the same paths. No URL is
fetched.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from typing import Final

from raftkafka._input_files import SECRETS, read_url
from raftkafka.adapters.system.surroundings import OsSurroundings
from raftkafka.adapters.tls.former_trust import names_of, trust_changes
from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.client.connection.stores import keys_of, source_of
from raftkafka.client.connection.tls import client_context, in_use
from raftkafka.model.errors import ConfigurationError
from raftkafka.security.key_sets import RSA_BITS_MIN, read_key_set
from raftkafka.settings.files.findings import Finding, Level
from raftkafka.settings.files.reading import Reading
from raftkafka.settings.sasl import OAUTHBEARER
from raftkafka.settings.security.key_forms import PREFIX
from raftkafka.settings.tls import StoreSettings, TlsSettings

_KEYSTORE: Final = "ssl.keystore"
_TRUSTSTORE: Final = "ssl.truststore"
_URL: Final = "sasl.oauthbearer.jwks.endpoint.url"

_Said = Iterator[tuple[str, Level, str]]
"""The beginning of the key without a prefix, the level and the text."""


def lint_stores(contents: Mapping[str, bytes]) -> list[Finding]:
    """The findings for these files. A store that several listeners share is reported once."""
    found: list[Finding] = []
    for file, content in contents.items():
        reading = Reading(content, source=file, overrides={}, surroundings=OsSurroundings(), is_elsewhere=True)
        checks = [(name, _of_listener(name, tls)) for name, tls in reading.settings.tls]
        for name, sasl in reading.settings.sasl:
            if OAUTHBEARER in sasl.mechanisms:
                checks.append((name, _of_key_set(sasl.oauth.jwks_url)))
                if sasl.oauth.tls is not None:
                    checks.append((name, _of_issuer(sasl.oauth.tls)))
        # An invalid or unresolved value has been reported, and its default would mislead here.
        if not any(reading.is_wrong(name) for name in reading.found if "ssl." in name):
            found += [
                Finding(file=file, line=_line(reading, listener, key), level=level, text=text)
                for listener, said in checks
                for key, level, text in said
            ]
    return list(dict.fromkeys(found))


def _line(reading: Reading, listener: str, key: str) -> int:
    own = f"{PREFIX}{listener.lower()}."
    names = [
        prefix + key + ending
        for prefix in (f"{own}{OAUTHBEARER.lower()}.", own, "")
        for ending in ("", ".location", ".key", ".certificates")
    ]
    return next((reading.found[name].line for name in names if name in reading.found), 0)


def _is_here(store: StoreSettings) -> bool:
    return store.location is None or os.access(store.location, os.R_OK)


def _of_listener(name: str, tls: TlsSettings) -> _Said:
    is_usable = tls.keystore.is_given
    for key, store, check in ((_KEYSTORE, tls.keystore, _of_keys), (_TRUSTSTORE, tls.truststore, _of_trust)):
        if not _is_here(store):
            is_usable = False
            yield key, Level.NOTE, f"{source_of(store, key)} is not checked: it cannot be read on this machine"
        elif store.is_given:
            try:
                yield from check(tls)
            except ConfigurationError as error:
                is_usable = False
                yield key, Level.WARNING, _stops(error)
    if is_usable:
        try:
            ListenerTls(name, tls)
        except ConfigurationError as error:
            yield _KEYSTORE, Level.WARNING, _stops(error)


def _of_issuer(tls: TlsSettings) -> _Said:
    if _is_here(tls.keystore) and _is_here(tls.truststore):
        try:
            client_context(tls)
        except ConfigurationError as error:
            yield "sasl.jaas.config", Level.WARNING, _stops(error)


def _stops(error: ConfigurationError) -> str:
    return f"{error}; the node does not start with this"


def _of_keys(tls: TlsSettings) -> _Said:
    keys = keys_of(tls)
    if len(keys) > 1:
        chosen = names_of([each.certificates[0] for each in in_use(keys)])
        text = f"has {len(keys)} keys, and the node presents {chosen}; earlier releases took the first in the file"
        yield _KEYSTORE, Level.NOTE, f"upgrade: {source_of(tls.keystore, _KEYSTORE)} {text}"


def _of_trust(tls: TlsSettings) -> _Said:
    for level, text in zip((Level.NOTE, Level.WARNING), trust_changes(tls), strict=True):
        if text:
            yield _TRUSTSTORE, level, f"upgrade: {text}"


def _of_key_set(url: str) -> _Said:
    if not url.startswith("file:"):
        return
    try:
        keys = read_key_set(read_url(url, SECRETS))
    except OSError:
        yield _URL, Level.NOTE, f"{_URL} {url} is not checked: it cannot be read on this machine"
        return
    except ValueError as error:
        yield _URL, Level.WARNING, f"{_URL} {url}: no token is accepted, because this is no key set: {error}"
        return
    if not keys:
        yield _URL, Level.WARNING, f"{_URL} {url}: no token is accepted, because it has no public key for signatures"
    for key in keys:
        if not key.algorithms:
            name = "an RSA key" if key.key_id is None else f"the RSA key {key.key_id!r}"
            text = f"{name} has fewer than {RSA_BITS_MIN} bits, so its tokens are now refused; replace it"
            yield _URL, Level.WARNING, f"upgrade: {_URL} {url}: {text}"
