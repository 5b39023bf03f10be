"""Refuses a directory whose `secrets/` is older than the cluster. They are not in git, so the revision does not tell.

Invariant: a password replaces the hosts' only after a node has accepted it, and a key of the object store that the hosts
have given up comes back only on request.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from raftkafka.model.errors import ConfigurationError, ErrorCode
from raftkafka.model.escaping import shell_word
from raftkafka.operations.deploy import logins, sources
from raftkafka.operations.deploy.directory import Update
from raftkafka.operations.deploy.node_settings import ETC, STORE_SECRET
from raftkafka.operations.deploy.remote.hosts import RK, Host
from raftkafka.operations.deploy.remote.plan import Work
from raftkafka.operations.deploy.remote.session import HostError

_LOGIN: Final = "login.properties"


def check_store_secret(directory: Path, works: Sequence[Work]) -> None:
    """Raises ConfigurationError."""
    for work in works:
        key = work.bundle.get(STORE_SECRET, b"")
        if STORE_SECRET in work.files and hashlib.sha256(key).hexdigest() in work.host.facts.earlier_store_secrets:
            raise ConfigurationError(
                f"{sources.store_secret_file(directory)} is an older key than {work.host.name} has: get the newer "
                "secrets/ from the operator who changed it. To go back to this key, give it with --store-secret-file"
            )


def check_passwords(directory: Path, update: Update, works: Sequence[Work]) -> None:
    """Log in with each password that the hosts do not have. Raises ConfigurationError, HostError.

    While no node serves, none can tell. The hosts' logins then matter only to a cluster that is founded with them.
    """
    serving = [work for work in works if work.host.facts.is_serving and work.host.facts.record]
    if not serving:
        return
    # The `rk` of a host that gets no new build is known to work.
    work = min(serving, key=lambda each: each.needs_build)
    for user in sorted({user for each in serving for user in _changed_users(each)}):
        host = work.host
        host.session.put({_LOGIN: update.client_settings(work.node, user)})
        done = host.session.run(host.program, "topic", "list", "--command-config", _LOGIN)
        host.session.output("rm", _LOGIN)
        if done.code and ErrorCode.SASL_AUTHENTICATION_FAILED.name not in done.reason:
            raise HostError(f"{host.name}: the password of {user} could not be tried: {done.reason}")
        if done.code:
            path = sources.password_file(directory, user)
            raise ConfigurationError(
                f"the cluster refuses the password in {path}. If another operator has changed it, get the newer "
                f"secrets/. To make it the password of {user} for everybody, run: {setting_command(host, path)}"
            )


def setting_command(host: Host, password_file: Path) -> str:
    """The command that gives a user the password in its file, without any other password."""
    settings = f"{ETC}/server-{host.node_id}.properties"
    command = f"{RK} user set {password_file.stem} --server-properties {settings}"
    return f"ssh {host.name} sudo {command} < {shell_word(password_file)}"


def _changed_users(work: Work) -> Iterator[str]:
    if logins.FILE not in work.files:
        return
    try:
        installed = list(json.loads(work.host.facts.files.get(logins.FILE, b"[]")))
    except ValueError, TypeError:
        installed = []
    yield from (row["user"] for row in json.loads(work.bundle[logins.FILE]) if row not in installed)
