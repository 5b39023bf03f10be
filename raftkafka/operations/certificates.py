"""Issues a certificate into the directory of a private CA, for `rk certs`, `rk lint` and `rk up`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

DAYS: Final = 365


def issue_into(directory: Path, name: str, *, hosts: Sequence[str] = (), days: int = DAYS) -> Path:
    """The file with key and certificate. Raises ConfigurationError, OSError."""
    from raftkafka.model.errors import ConfigurationError
    from raftkafka.operations.authority_files import ensure_authority, read_authority
    from raftkafka.operations.private_files import replace_file
    from raftkafka.security.authority import issue

    # Some file systems ignore the letter case, so CA-KEY.pem would be the authority's key.
    if not re.fullmatch(r"[\w.@ -]{1,64}", name) or name.lower() in {"ca", "ca-key"} or name.startswith("."):
        raise ConfigurationError(
            f"{name!r} cannot be the name of a certificate: use up to 64 letters, digits, spaces and . _ - @"
        )
    now = datetime.now(UTC)
    ensure_authority(directory, now)
    issued = issue(read_authority(directory), name, now, hosts=hosts, days=days)
    path = directory / f"{name}.pem"
    replace_file(path, issued.key + issued.certificate)
    return path
