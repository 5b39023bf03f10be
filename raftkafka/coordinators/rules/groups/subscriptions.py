"""The topics that one generation of a consumer group subscribes to.

Pure. They are decoded on first use: only the deletion and the expiry of offsets need them, and a thousand
members may each name a thousand topics.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from raftkafka.model.consumer_protocol import decode_subscription
from raftkafka.model.errors import ProtocolError
from raftkafka.model.slices import sliced


class Subscriptions:
    """`topics` is None until `read` has returned, and if the members' metadata does not reveal them."""

    __slots__ = ("_unread", "topics")

    def __init__(self, metadata: Iterable[bytes | frozenset[str]] | None = None) -> None:
        """`metadata` is that of classic members, or topic names. It is None if the members are not consumers."""
        self._unread = None if metadata is None else tuple(metadata)
        self.topics: frozenset[str] | None = None

    def read(self) -> None:
        """May pause."""
        if self._unread is None:
            return
        topics: set[str] = set()
        # Another protocol may use the consumer protocol's name.
        with suppress(ProtocolError):
            for each in sliced(dict.fromkeys(sliced(self._unread))):  # hashing reads every byte
                topics.update(decode_subscription(each).topics if isinstance(each, bytes) else each)
            self.topics = frozenset(topics)
        self._unread = None
