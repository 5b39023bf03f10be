"""Reads the keystore and the truststore that settings name, for clients and for listeners.

Functions raise ConfigurationError, which names the store and the problem.
"""

from __future__ import annotations

import re
import stat
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.security.stores import Store, read_anchors, read_keys
from raftkafka.settings.tls import StoreSettings, TlsSettings

_HASHED: Final = re.compile(r"[0-9a-f]{8}\.\d+")
"""The files that OpenSSL trusts in a directory."""


def keys_of(settings: TlsSettings) -> list[Store]:
    given = settings.keystore
    source = source_of(given, "ssl.keystore")
    key_file = None
    if given.key_location is not None and given.key_location != given.location:
        name = f"the key file {given.key_location}"
        key_file = name, _read(given.key_location, name)
    return read_keys(
        content_of(given, source),
        source=source,
        password=given.password,
        key_password=settings.key_password,
        key_file=key_file,
    )


def anchors_of(settings: TlsSettings) -> list[bytes]:
    """The trusted certificates in DER. Empty only if no truststore is set."""
    given = settings.truststore
    if not given.is_given:
        return []
    source = source_of(given, "ssl.truststore")
    if given.location is not None and (files := _hashed_files(given.location, source)):
        names = {each: f"{source}: {each.name}" for each in files}
        found = [one for each, name in names.items() for one in read_anchors(_read(each, name), source=name)]
        return list(dict.fromkeys(found))
    return read_anchors(content_of(given, source), source=source, password=given.password)


def source_of(given: StoreSettings, prefix: str) -> str:
    """The name of a store in messages."""
    if given.location is None:
        return given.setting or prefix
    return f"{given.setting or prefix + '.location'} {given.location}"


def content_of(given: StoreSettings, source: str) -> bytes:
    if given.location is None:
        return (given.pem or "").encode(errors="replace")
    return _read(given.location, source)


def _hashed_files(path: Path, source: str) -> list[Path]:
    """Empty if the path is no directory."""
    try:
        if not stat.S_ISDIR(path.stat().st_mode):
            return []
        files = sorted([each for each in path.iterdir() if _HASHED.fullmatch(each.name) and each.exists()])
    except (OSError, ValueError) as error:
        raise _unreadable(source, error) from error
    if not files:
        raise ConfigurationError(f"{source}: is a directory without hashed names; name a file, or run openssl rehash")
    return files


def _read(path: Path, source: str) -> bytes:
    try:
        return read_bounded(path, SETTINGS)
    except OSError as error:
        raise _unreadable(source, error) from error


def _unreadable(source: str, error: OSError | ValueError) -> ConfigurationError:
    return ConfigurationError(f"{source}: cannot be read: {error.strerror if isinstance(error, OSError) else error}")
