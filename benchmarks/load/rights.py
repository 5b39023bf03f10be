"""The user of a cluster with logins and ACLs.

Such a cluster has two listeners with TLS. The measured clients log in on one. On the other, the anonymous user is a
super user: it serves the replication and the requests around a run.
"""

from __future__ import annotations

import secrets
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.load.control import Control

USER: Final = "load"
PREFIX: Final = "load-"
"""The user may write and read the topics, and read as the groups, whose names begin with this."""
SETTINGS: Final = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "security.inter.broker.protocol": "SSL",
}
_TOPIC, _GROUP = 2, 3
_READ, _WRITE = 3, 4


class Login(NamedTuple):
    """The port on which each broker expects a login, and the password of `USER`."""

    ports: Sequence[int]
    password: str


def admit_user(tls_ports: Sequence[int], authority: Path, login_ports: Sequence[int]) -> Login:
    """A broker knows the user when it serves a topic that was created after this call."""
    password = secrets.token_hex(16)
    with Control(tls_ports, authority) as control:
        control.set_password(USER, password)
        for resource, operation in ((_TOPIC, _WRITE), (_TOPIC, _READ), (_GROUP, _READ)):
            control.allow(USER, operation, resource, PREFIX)
    return Login(login_ports, password)
