"""The files of a certificate authority: `ca.pem`, which every client needs, and the secret `ca-key.pem`.

Invariant: neither file is ever replaced, and an authority is created only in a directory that shows no trace of one.
"""

from __future__ import annotations

import os
from datetime import datetime
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.private_files import PUBLIC, locked, move_into_place, replace_file, staged, staged_name
from raftkafka.security.authority import AUTHORITY_NAME, Issued, is_issued_by_us, new_authority, signing_pair

CERTIFICATE: Final = "ca.pem"
KEY: Final = "ca-key.pem"


def ensure_authority(directory: Path, now: datetime) -> None:
    """Create the authority unless the directory has `ca.pem`. Raises ConfigurationError if that file is lost."""
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    certificate, key = directory / CERTIFICATE, directory / KEY
    with locked(directory):
        if os.path.lexists(certificate):
            return
        if os.path.lexists(key):
            _finish_creation(certificate, key)
            return
        for each in sorted(directory.glob("*.pem")):
            if each.is_file() and is_issued_by_us(read_bounded(each, SETTINGS)):
                raise ConfigurationError(
                    f"{directory} lacks {CERTIFICATE} and {KEY} of the authority that issued {each.name}: "
                    "put them back, or choose an empty directory for a new CA"
                )
        authority = new_authority(AUTHORITY_NAME, now)
        # The certificate is on the disk before the key appears, so that the next run can finish after a crash.
        new = staged(certificate, authority.certificate, mode=PUBLIC)
        replace_file(key, authority.key)
        move_into_place(new, certificate)


def _finish_creation(certificate: Path, key: Path) -> None:
    new = staged_name(certificate)
    try:
        signing_pair(read_bounded(key, SETTINGS), read_bounded(new, SETTINGS))
    except FileNotFoundError, ConfigurationError:
        raise ConfigurationError(
            f"{certificate} is missing, and {KEY} is useless without it: copy it here from any node or client"
        ) from None
    move_into_place(new, certificate)


def read_authority(directory: Path) -> Issued:
    """The key, and its certificate among those of `ca.pem`. Raises ConfigurationError."""
    key = directory / KEY
    if not key.exists():
        raise ConfigurationError(
            f"{key} is missing: put the CA's key back for this command, because nothing else can sign certificates"
        )
    try:
        return signing_pair(read_bounded(key, SETTINGS), read_bounded(directory / CERTIFICATE, SETTINGS))
    except ConfigurationError as error:
        raise ConfigurationError(f"{key} and {CERTIFICATE}: {error}") from error
