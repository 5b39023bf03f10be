"""Access control lists and SCRAM credentials, as the cluster stores them. The numbers are those of Kafka's protocol."""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Mapping
from enum import IntEnum
from typing import Final, NamedTuple

from raftkafka.model.encoding.fields import Int8
from raftkafka.model.frozen import frozen


class AclResourceType(IntEnum):
    UNKNOWN = 0
    ANY = 1
    TOPIC = 2
    GROUP = 3
    CLUSTER = 4
    TRANSACTIONAL_ID = 5
    DELEGATION_TOKEN = 6
    USER = 7


class PatternType(IntEnum):
    """ANY and MATCH occur only in filters: MATCH finds every ACL that concerns the resource, prefixed ones and `*` included."""

    UNKNOWN = 0
    ANY = 1
    MATCH = 2
    LITERAL = 3
    PREFIXED = 4


class AclOperation(IntEnum):
    UNKNOWN = 0
    ANY = 1
    ALL = 2
    READ = 3
    WRITE = 4
    CREATE = 5
    DELETE = 6
    ALTER = 7
    DESCRIBE = 8
    CLUSTER_ACTION = 9
    DESCRIBE_CONFIGS = 10
    ALTER_CONFIGS = 11
    IDEMPOTENT_WRITE = 12
    CREATE_TOKENS = 13
    DESCRIBE_TOKENS = 14
    TWO_PHASE_COMMIT = 15


class AclPermission(IntEnum):
    UNKNOWN = 0
    ANY = 1
    DENY = 2
    ALLOW = 3


ANY_NAME: Final = "*"
"""As a literal name: every resource of the type."""
ANYWHERE: Final = "*"
EVERYBODY: Final = "User:*"
CLUSTER_NAME: Final = "kafka-cluster"
"""The only resource of type CLUSTER."""
USER_PREFIX: Final = "User:"
LOCKOUT: Final = "This would lock out the last administrator"

_OPERATIONS: Final = {
    AclResourceType.TOPIC: "READ WRITE CREATE DELETE ALTER DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS",
    AclResourceType.GROUP: "READ DELETE DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS",
    AclResourceType.CLUSTER: "CREATE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS IDEMPOTENT_WRITE",
    AclResourceType.TRANSACTIONAL_ID: "WRITE DESCRIBE TWO_PHASE_COMMIT",
    AclResourceType.DELEGATION_TOKEN: "DESCRIBE",
    AclResourceType.USER: "CREATE_TOKENS DESCRIBE_TOKENS",
}
OPERATIONS_OF: Final = {
    kind: tuple([AclOperation[each] for each in names.split()]) for kind, names in _OPERATIONS.items()
}
"""The operations that apply to each resource type."""


@frozen
class AclBinding:
    """One line of an access control list. `principal` is `User:name`, `host` an address, a network or `*`."""

    resource_type: Int8
    resource_name: str
    pattern_type: Int8 = PatternType.LITERAL
    principal: str
    host: str = ANYWHERE
    operation: Int8
    permission_type: Int8 = AclPermission.ALLOW


@frozen
class AclFilter:
    """A field set to None or ANY matches every value."""

    resource_type: Int8 = AclResourceType.ANY
    resource_name: str | None = None
    pattern_type: Int8 = PatternType.ANY
    principal: str | None = None
    host: str | None = None
    operation: Int8 = AclOperation.ANY
    permission_type: Int8 = AclPermission.ANY

    def matches(self, acl: AclBinding) -> bool:
        return (
            self.resource_type in (AclResourceType.ANY, acl.resource_type)
            and self.pattern_type in (PatternType.ANY, PatternType.MATCH, acl.pattern_type)
            and self._matches_name(acl)
            and self.principal in (None, acl.principal)
            and self.host in (None, acl.host)
            and self.operation in (AclOperation.ANY, acl.operation)
            and self.permission_type in (AclPermission.ANY, acl.permission_type)
        )

    def _matches_name(self, acl: AclBinding) -> bool:
        name = self.resource_name
        if name is None or name == acl.resource_name:
            return True
        if self.pattern_type != PatternType.MATCH:
            return False
        if acl.pattern_type == PatternType.PREFIXED:
            return name.startswith(acl.resource_name)
        return acl.resource_name == ANY_NAME


class ScramMechanism(IntEnum):
    SHA_256 = 1
    SHA_512 = 2

    @property
    def sasl_name(self) -> str:
        return f"SCRAM-{self.name.replace('_', '-')}"

    @property
    def digest(self) -> str:
        return self.name.replace("_", "").lower()


SCRAM_MECHANISMS: Final = {each.sasl_name: each for each in ScramMechanism}
ITERATIONS_MIN: Final = 4_096
ITERATIONS_MAX: Final = 16_384
"""Kafka's bounds."""


@frozen
class ScramCredential:
    """The stored form of a password: enough to verify a login, but not to log in."""

    salt: bytes
    stored_key: bytes
    server_key: bytes
    iterations: int

    @staticmethod
    def of(mechanism: ScramMechanism, *, salted_password: bytes, salt: bytes, iterations: int) -> ScramCredential:
        """Derive the credential from the PBKDF2 hash of the password (RFC 5802, section 3)."""
        client_key = hmac.digest(salted_password, b"Client Key", mechanism.digest)
        return ScramCredential(
            salt=salt,
            stored_key=hashlib.new(mechanism.digest, client_key).digest(),
            server_key=hmac.digest(salted_password, b"Server Key", mechanism.digest),
            iterations=iterations,
        )


class CredentialKey(NamedTuple):
    user: str
    mechanism: int


def changed_users(
    before: Mapping[CredentialKey, ScramCredential], after: Mapping[CredentialKey, ScramCredential]
) -> frozenset[str]:
    """The users with a new, changed or removed credential. Never pauses."""
    if before is after:
        return frozenset()
    get = before.get
    replaced = [key for key, new in after.items() if get(key) is not new]
    changed = [key.user for key in replaced if get(key) != after[key]]
    return frozenset(changed + [key.user for key in before if key not in after])


def is_lockout(error_message: str | None) -> bool:
    """Whether this is the refusal that `allows_lockout` in a request overrides."""
    return error_message is not None and error_message.startswith(LOCKOUT)
