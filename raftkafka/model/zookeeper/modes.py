"""Creation modes and lifetimes of znodes, with the numbers of ZooKeeper's `CreateMode` and `EphemeralType`.

The owner field of a Stat says what kind of node it is: 0 for a persistent one, a session for an ephemeral one,
and two ranges that no session id has for containers and for nodes with a time to live.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Final


class CreateMode(IntEnum):
    PERSISTENT = 0
    EPHEMERAL = 1
    PERSISTENT_SEQUENTIAL = 2
    EPHEMERAL_SEQUENTIAL = 3
    CONTAINER = 4
    PERSISTENT_WITH_TTL = 5
    PERSISTENT_SEQUENTIAL_WITH_TTL = 6

    @property
    def ephemeral(self) -> bool:
        """The node is deleted when its session ends."""
        return self in {CreateMode.EPHEMERAL, CreateMode.EPHEMERAL_SEQUENTIAL}

    @property
    def sequential(self) -> bool:
        """Its name gets a number of ten digits, counted per parent."""
        return self in {
            CreateMode.PERSISTENT_SEQUENTIAL,
            CreateMode.EPHEMERAL_SEQUENTIAL,
            CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL,
        }

    @property
    def container(self) -> bool:
        """The node is deleted after its last child."""
        return self is CreateMode.CONTAINER

    @property
    def ttl(self) -> bool:
        """The node is deleted once it has no children and has not changed for its time to live."""
        return self in {CreateMode.PERSISTENT_WITH_TTL, CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL}


CONTAINER_OWNER: Final = -(1 << 63)
"""The owner value of a container (`EphemeralType.CONTAINER_EPHEMERAL_OWNER`)."""
TTL_MAX_MS: Final = (1 << 40) - 1
"""The longest time to live: what 40 bits hold (`EphemeralType.TTL`)."""
_TTL_MARK: Final = 0xFF << 56
_SIGN: Final = 1 << 63


def ttl_owner(ttl_ms: int) -> int:
    """The owner value of a TTL node: 0xff, 16 reserved bits, and 40 bits of `ttl_ms` (1 to TTL_MAX_MS)."""
    if not 0 < ttl_ms <= TTL_MAX_MS:
        raise ValueError(f"a time to live is from 1 to {TTL_MAX_MS} ms, not {ttl_ms}")
    return (_TTL_MARK | ttl_ms) - (_SIGN << 1)
