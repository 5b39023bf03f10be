"""Reads the secrets that settings name."""

from __future__ import annotations

import codecs
import logging
import os
from dataclasses import replace
from pathlib import Path
from typing import Final

from raftkafka._input_files import SECRETS, read_bounded
from raftkafka.model.cluster_secret import ChangingSecret, also_accepted_file
from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.values import Settings

_log = logging.getLogger("raftkafka.node")

SECRET_BYTES_MIN: Final = 16


def with_secrets(settings: Settings) -> Settings:
    """`settings` with the contents of `cluster.secret.file` and `http.auth.token.file`, surrounding white space removed.

    Raises:
        ConfigurationError: one cannot be read, or is shorter than 16 bytes.
    """
    if settings.cluster_secret_file is not None:
        secret = _secret("cluster.secret.file", settings.cluster_secret_file)
        if os.path.lexists(other := also_accepted_file(settings.cluster_secret_file)):
            secret = ChangingSecret(secret, _secret("the second cluster secret", other))
        settings = replace(settings, cluster_secret=secret)
    if settings.http_auth_token_file is not None:
        token = _secret("http.auth.token.file", settings.http_auth_token_file)
        settings = replace(settings, http_auth_token=token)
    return settings


def secret_files(settings: Settings) -> list[Path]:
    """The files that `with_secrets` may read."""
    secret = settings.cluster_secret_file
    return list(filter(None, [secret, secret and also_accepted_file(secret), settings.http_auth_token_file]))


def warn_of_byte_order_marks(settings: Settings) -> None:
    """The mark is not removed, because other nodes and running scrapers have it too."""
    for key, secret in (("cluster.secret", settings.cluster_secret), ("http.auth.token", settings.http_auth_token)):
        if secret.startswith((codecs.BOM_UTF8, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
            _log.warning("%s.file begins with a byte-order mark, which counts as part of the secret", key)


def _secret(key: str, path: Path) -> bytes:
    try:
        secret = read_bounded(path, SECRETS).strip()
    except OSError as error:
        raise ConfigurationError(f"{key} {path}: cannot be read: {error.strerror}") from error
    if len(secret) < SECRET_BYTES_MIN:
        raise ConfigurationError(f"{key} {path}: has {len(secret)} bytes, at least {SECRET_BYTES_MIN} are needed")
    return secret
