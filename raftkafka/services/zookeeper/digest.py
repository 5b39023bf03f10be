"""The ZooKeeper authentication schemes supported for `addauth`.

`digest` follows ZooKeeper's `DigestAuthenticationProvider`: base64 of the SHA-1 of "user:password". ACLs store
this hash, so it cannot be changed. It is no protection against a client that has seen the ACL.
"""

from __future__ import annotations

import base64
import hashlib

from raftkafka.model.encoding.shape import STRING_MAX_CHARS
from raftkafka.model.zookeeper.acl import Identity
from raftkafka.model.zookeeper.requests import Auth

IDENTITIES_MAX = 32
"""Maximum identities per connection. Each change carries all of them."""


def by_address(host: str) -> Identity:
    """The identity of a connection before it authenticates."""
    return Identity(scheme="ip", id=host)


def proved(request: Auth) -> Identity | None:
    """The `digest` identity; None for other schemes, and for credentials that are not UTF-8 or too long to forward."""
    if request.scheme != "digest":
        return None
    try:
        user = request.auth.decode().partition(":")[0]
    except UnicodeDecodeError:
        return None
    hashed = hashlib.sha1(request.auth, usedforsecurity=False).digest()
    name = f"{user}:{base64.b64encode(hashed).decode()}"
    return Identity(scheme="digest", id=name) if len(name) <= STRING_MAX_CHARS else None


def shown(identity: Identity) -> Identity:
    """As whoAmI shows it: the user without the hash."""
    if identity.scheme == "digest":
        return Identity(scheme="digest", id=identity.id.partition(":")[0])
    return identity
