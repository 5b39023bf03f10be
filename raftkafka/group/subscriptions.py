"""The topics that one generation of a consumer group subscribes to.

Layer 1, pure. They are decoded on first use: only the deletion and the expiry of offsets need them, and a thousand
members may each name a thousand topics.
"""

from __future__ import annotations

from collections.abc import Iterable

from raftkafka.group.consumer_protocol import decode_subscription
from raftkafka.model.errors import ProtocolError
from raftkafka.model.slices import sliced


class Subscriptions:
    __slots__ = ("_topics", "_unread")

    def __init__(self, metadata: Iterable[bytes] | None = None) -> None:
        """`metadata` is that of the members; None if they do not use the consumer protocol."""
        self._unread = None if metadata is None else dict.fromkeys(metadata)
        self._topics: frozenset[str] | None = None

    @property
    def topics(self) -> frozenset[str] | None:
        """None if the members' metadata does not reveal them. Never pauses."""
        if self._unread is not None:
            self._decode(self._unread)
        return self._topics

    def read(self) -> None:
        """Do the work of `topics` in advance, with pauses."""
        if self._unread is not None:
            self._decode(sliced(self._unread))

    def _decode(self, metadata: Iterable[bytes]) -> None:
        topics: set[str] = set()
        try:
            for each in metadata:
                topics.update(decode_subscription(each).topics)
            self._topics = frozenset(topics)
        except ProtocolError:
            pass  # another protocol that uses the consumer protocol's name
        self._unread = None
