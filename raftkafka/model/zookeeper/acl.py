"""ZooKeeper's permissions and access control lists."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from raftkafka.model.frozen import frozen

READ: Final = 1
WRITE: Final = 2
CREATE: Final = 4
DELETE: Final = 8
ADMIN: Final = 16
ALL: Final = READ | WRITE | CREATE | DELETE | ADMIN


@frozen
class Acl:
    """`perms` are granted to `id` under `scheme`: `world:anyone`, `digest:user:hash`, `ip:10.0.0.0/8`, `auth:`."""

    perms: int
    scheme: str
    id: str


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Identity:
    """An identity of a session: its address (scheme `ip`) or a digest that it has sent (scheme `digest`)."""

    scheme: str
    id: str


OPEN_ACL: Final = (Acl(perms=ALL, scheme="world", id="anyone"),)
READ_ACL: Final = (Acl(perms=READ, scheme="world", id="anyone"),)
