"""The files from which `rk deploy` derives all others: the authority in `certs/`, and `secrets/`.

Invariant: they are created only for a new cluster. A running cluster would refuse any others.
"""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from types import MappingProxyType
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from raftkafka import _input_files
from raftkafka._input_files import SETTINGS, Limit, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.text_files import text_of
from raftkafka.operations.authority_files import CERTIFICATE, ensure_authority
from raftkafka.operations.deploy.contents import Sources
from raftkafka.operations.deploy.edits import has_written
from raftkafka.operations.deploy.logins import ADMIN, PROMETHEUS
from raftkafka.operations.deploy.node_settings import ETC, STORE_SECRET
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
    missing = missing_passwords(directory)
    for path in missing:
        replace_file(path, f"{secrets.token_hex(16)}\n".encode())
    return missing


def missing_passwords(directory: Path) -> list[Path]:
    return [path for user in (ADMIN, PROMETHEUS) if not (path := password_file(directory, user)).exists()]


def check_passwords_exist(directory: Path) -> None:
    """Raises ConfigurationError."""
    if missing := missing_passwords(directory):
        raise ConfigurationError(
            f"{' and '.join(map(str, missing))} {'are' if missing[1:] else 'is'} missing: restore {SECRETS}/ from your "
            "copy or another operator's, because it is not in git. --install --dry-run works without it"
        )


def password_file(directory: Path, user: str) -> Path:
    return directory / SECRETS / f"{user}.password"


def new_cluster_secret() -> bytes:
    return f"{secrets.token_hex(32)}\n".encode()


def cluster_secret_file(directory: Path) -> Path:
    return directory / SECRETS / "cluster.secret"


def store_secret_file(directory: Path) -> Path:
    return directory / SECRETS / STORE_SECRET


def has_store_secret(directory: Path) -> bool:
    """Whether the cluster has a key for its object store. A copy from git shows that only in the nodes' settings."""
    if store_secret_file(directory).exists():
        return True
    if has_written(directory, STORE_SECRET):  # the operator has deleted it, to use the platform's credentials
        return False
    named = f"={ETC}/{STORE_SECRET}".encode()
    return any(named in read_bounded(each, SETTINGS) for each in directory.glob("*/server-*.properties"))


def read(
    directory: Path,
    *,
    cluster_secret: bytes | None = None,
    store_secret: bytes | None = None,
    passwords: Mapping[str, str] = MappingProxyType({}),
) -> Sources:
    """`cluster_secret` stands for the directory's, and the others for files that it lacks. Raises ConfigurationError."""
    secret, store = cluster_secret_file(directory), store_secret_file(directory)
    if not passwords:
        check_passwords_exist(directory)
    cluster_secret = cluster_secret or _content(secret, _FROM_HOSTS)
    if not has_store_secret(directory):
        store_secret = None
    elif store.exists() or store_secret is None:
        store_secret = _content(store, "give the key with --store-secret-file")
    files = {user: password_file(directory, user) for user in (ADMIN, PROMETHEUS)}
    if len(cluster_secret.strip()) < _SECRET_BYTES_MIN:
        raise ConfigurationError(f"{secret} has fewer than {_SECRET_BYTES_MIN} bytes, so no node would start with it")
    return Sources(
        trusted=_trusted(directory / CERTS / CERTIFICATE),
        cluster_secret=cluster_secret,
        passwords={user: _password(path) if path.exists() else passwords[user] for user, path in files.items()},
        store_secret=store_secret,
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
    content = read_bounded(path, _input_files.SECRETS)
    try:
        password = natural_lines(text_of(content))[0]
    except ValueError as error:
        raise ConfigurationError(f"{path} {error}") from error
    if not password:
        raise ConfigurationError(f"{path} has no password in its first line")
    return password
