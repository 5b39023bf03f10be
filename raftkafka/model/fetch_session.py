"""The client side of an incremental fetch session (KIP-227), used by followers and consumers.

Pure. Invariant: `rows` matches the leader's copy of the session. If that is in doubt (`lost`), the next
request is a full fetch.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.api.fetch import FetchPartition, FetchResponse, ForgottenPartition
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition

NO_SESSION: Final = 0
FINAL_EPOCH: Final = -1
INITIAL_EPOCH: Final = 0
_EPOCH_MAX: Final = (1 << 31) - 1


def next_epoch(epoch: int) -> int:
    """The epoch after this one; it wraps around to 1, because 0 begins a session."""
    return 1 if epoch >= _EPOCH_MAX else epoch + 1


class AskingSession:
    """The session with one leader.

    Call `ask` and `forget` for changed partitions. Build the request from `take_forgotten` and the ids, then call
    `answered` or `lost`. `refused` means that the leader granted no session, so every request is a full fetch.
    """

    __slots__ = ("_forgotten", "epoch", "refused", "rows", "session_id")

    def __init__(self) -> None:
        self.session_id = NO_SESSION
        self.refused = False
        self.epoch = INITIAL_EPOCH
        self.rows: dict[TopicIdPartition, FetchPartition] = {}
        self._forgotten: dict[TopicIdPartition, None] = {}

    @property
    def is_whole(self) -> bool:
        """Whether the next request must list every partition."""
        return self.epoch == INITIAL_EPOCH

    def ask(self, key: TopicIdPartition, row: FetchPartition) -> None:
        """Record that the next request includes `row`."""
        self.rows[key] = row
        self._forgotten.pop(key, None)

    def forget(self, key: TopicIdPartition) -> None:
        """Stop fetching the partition."""
        if self.rows.pop(key, None) is not None and not self.is_whole:
            self._forgotten[key] = None

    def take_forgotten(self) -> tuple[ForgottenPartition, ...]:
        """The partitions that the next request must remove from the session."""
        if not self._forgotten:
            return ()
        forgotten, self._forgotten = self._forgotten, {}
        return tuple([ForgottenPartition(topic_id=key.topic_id, partition=key.partition) for key in forgotten])

    def answered(self, answer: FetchResponse) -> bool:
        """Return False if the leader rejects the session or its epoch. The caller then sends a full fetch."""
        if answer.error_code is not ErrorCode.NONE:
            self.lost(gone=answer.error_code is ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
            return False
        self.refused = answer.session_id == NO_SESSION
        if self.refused:
            self.lost(gone=True)
        else:
            self.session_id = answer.session_id
            self.epoch = next_epoch(self.epoch)
        return True

    def lost(self, *, gone: bool = False) -> None:
        """Start a new session. The next request also closes the old one, unless it is already `gone`."""
        if gone:
            self.session_id = NO_SESSION
        self.epoch = INITIAL_EPOCH
        self.rows = {}  # a new dict, because a response may still be matched against the old one
        self._forgotten.clear()
