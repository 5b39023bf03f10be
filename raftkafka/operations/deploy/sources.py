"""The files from which `rk deploy` derives all others: the authority in `certs/`, and `secrets/`.

Invariant: they are created only for a new cluster. A running cluster would refuse any others.
"""

from __future__ import annotations

import secrets
from datetime import datetime
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from raftkafka import _input_files
from raftkafka._input_files import SETTINGS, Limit, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.text_files import text_of
from raftkafka.operations.authority_files import CERTIFICATE, ensure_authority
from raftkafka.operations.deploy.contents import Sources
from raftkafka.operations.deploy.logins import ADMIN, PROMETHEUS
from raftkafka.operations.deploy.node_settings import STORE_SECRET
from raftkafka.operations.private_files import replace_file
from raftkafka.settings.files.properties import natural_lines

CERTS: Final = "certs"
SECRETS: Final = "secrets"
_SECRET_BYTES_MIN: Final = 16
_FROM_HOSTS: Final = "from the hosts with --recover"


def create_missing(directory: Path, now: datetime) -> None:
    ensure_authority(directory / CERTS, now)
    create_missing_passwords(directory)
    if not cluster_secret_file(directory).exists():
        replace_file(cluster_secret_file(directory), new_cluster_secret())


def create_missing_passwords(directory: Path) -> list[Path]:
    """Return the files that were created."""
    (directory / SECRETS).mkdir(mode=0o700, exist_ok=True)
    paths = [directory / SECRETS / f"{user}.password" for user in (ADMIN, PROMETHEUS)]
    missing = [path for path in paths if not path.exists()]
    for path in missing:
        replace_file(path, f"{secrets.token_hex(16)}\n".encode())
    return missing


def new_cluster_secret() -> bytes:
    return f"{secrets.token_hex(32)}\n".encode()


def cluster_secret_file(directory: Path) -> Path:
    return directory / SECRETS / "cluster.secret"


def store_secret_file(directory: Path) -> Path:
    return directory / SECRETS / STORE_SECRET


def read(directory: Path, cluster_secret: bytes | None = None) -> Sources:
    """A given `cluster_secret` stands for the directory's. Raises ConfigurationError."""
    secret, store = cluster_secret_file(directory), store_secret_file(directory)
    cluster_secret = cluster_secret or _content(secret, _FROM_HOSTS)
    if len(cluster_secret.strip()) < _SECRET_BYTES_MIN:
        raise ConfigurationError(f"{secret} has fewer than {_SECRET_BYTES_MIN} bytes, so no node would start with it")
    return Sources(
        trusted=_trusted(directory / CERTS / CERTIFICATE),
        cluster_secret=cluster_secret,
        passwords={user: _password(directory / SECRETS / f"{user}.password") for user in (ADMIN, PROMETHEUS)},
        store_secret=read_bounded(store, _input_files.SECRETS) if store.exists() else None,
    )


def _content(path: Path, elsewhere: str, limit: Limit = _input_files.SECRETS) -> bytes:
    if not path.exists():
        raise ConfigurationError(f"{path} is missing: restore it from your copy, or {elsewhere}")
    return read_bounded(path, limit)


def _trusted(path: Path) -> str:
    """Only the certificates, so that a key that was pasted into the file reaches no bundle."""
    try:
        found = x509.load_pem_x509_certificates(_content(path, _FROM_HOSTS, SETTINGS))
    except ValueError as error:
        raise ConfigurationError(f"{path} has no readable certificate: restore it") from error
    return b"".join([each.public_bytes(Encoding.PEM) for each in found]).decode()


def _password(path: Path) -> str:
    content = _content(path, f"write the password of the user {path.stem} into it")
    try:
        password = natural_lines(text_of(content))[0]
    except ValueError as error:
        raise ConfigurationError(f"{path} {error}") from error
    if not password:
        raise ConfigurationError(f"{path} has no password in its first line")
    return password
