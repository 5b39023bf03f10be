"""The replicated image on this node: applies what Raft commits, and tells the node what changed.

Invariant I16: the image moves only in `apply` and `restore`, in the order of the Raft log. The next
image is a pure function of the current one, so it is computed in slices beforehand, and readers never see a part of an entry.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, Final

from raftkafka.broker.turns import in_reserved_slices, in_slices
from raftkafka.metadata import snapshot
from raftkafka.metadata.apply import Applied, apply_all
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.command_codec import UnknownCommandError, decode
from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes.draft import Outcome
from raftkafka.model.api.history import Deletion
from raftkafka.model.errors import CorruptionError, ErrorCode
from raftkafka.model.features import SUPPORTED, FeatureRange
from raftkafka.model.ids import NodeId, RaftIndex, TopicId
from raftkafka.model.rights import CLUSTER_NAME, OPERATIONS_OF, AclResourceType
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.metadata")

DELETIONS_MAX: Final = 10_000

Listener = Callable[[Image, Changes], None]
OutcomeListener = Callable[[RaftIndex, tuple[Outcome, ...]], None]


class _Ahead[T]:
    """One call of a pure function of an image, made in slices before its result is needed."""

    def __init__(self, function: Callable[..., T]) -> None:
        self._function = function
        self._call: tuple[Image, tuple[Any, ...], asyncio.Future[T]] | None = None

    def is_ready(self, when_ready: Callable[[], None], image: Image, *arguments: object) -> bool:
        result = self._begun(image, arguments)
        if result is None:
            self._drop()
            result = in_reserved_slices(self._function, image, *arguments)
            self._call = image, arguments, result
            if not result.done():
                result.add_done_callback(lambda _: when_ready())
        return result.done()

    def peek(self, image: Image, *arguments: object) -> T:
        """As `take`, but the result is kept for it."""
        result: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        result.set_result(self.take(image, *arguments))
        self._call = image, arguments, result
        return result.result()

    def take(self, image: Image, *arguments: object) -> T:
        """The result, which is computed now unless it is ready."""
        result = self._begun(image, arguments)
        ready = result if result is not None and result.done() else None
        self._drop()
        return self._function(image, *arguments) if ready is None else ready.result()

    def _begun(self, image: Image, arguments: tuple[object, ...]) -> asyncio.Future[T] | None:
        call = self._call
        return call[2] if call is not None and call[0] is image and call[1] == arguments else None

    def _drop(self) -> None:
        if self._call is not None:
            self._call[2].cancel()
            self._call = None


def _applied(image: Image, index: RaftIndex, entry: bytes) -> Applied:
    return apply_all(image, index, decode(entry))


def _restored(image: Image, state: bytes) -> tuple[Image, Changes]:
    restored = snapshot.decode(state)
    return restored, Changes.between(image, restored)


class MetadataStore:
    """Implements `ports.consensus.StateMachine`; `image` is immutable and replaced as a whole."""

    def __init__(self, *, features: FeatureRange = SUPPORTED) -> None:
        self._features = features
        self.image: Image = Image.empty()
        self.applied_index = RaftIndex(0)
        self.deletions: deque[Deletion] = deque(maxlen=DELETIONS_MAX)
        """Those of the entries that were applied here. A snapshot has none."""
        self._listeners: list[Listener] = []
        self._outcome_listeners: list[OutcomeListener] = []
        self._waiters: dict[asyncio.Future[None], Callable[[Image], bool]] = {}
        self._applying = _Ahead(_applied)
        self._restoring = _Ahead(_restored)

    def subscribe(self, listener: Listener) -> None:
        """Call `listener` with the new image and what changed, after every command that changed something.

        An exception ends the node, whose rights or roles would be stale. A listener contains the work of smaller units.
        """
        self._listeners.append(listener)

    def subscribe_outcomes(self, listener: OutcomeListener) -> None:
        """Call `listener` with the results of ZooKeeper operations, after all change listeners have run."""
        self._outcome_listeners.append(listener)

    def prepare(self, index: RaftIndex, command: bytes, when_ready: Callable[[], None]) -> bool:
        return self._applying.is_ready(when_ready, self.image, index, command)

    def prepare_restore(self, snapshot: bytes, when_ready: Callable[[], None]) -> bool:
        return self._restoring.is_ready(when_ready, self.image, snapshot)

    def preview(self, snapshot: bytes) -> Image:
        """The image that `restore` would install. It is empty if the snapshot is unreadable, which `restore` reports."""
        try:
            return self._restoring.peek(self.image, snapshot)[0]
        except CorruptionError, UnknownCommandError:
            return Image.empty()

    def apply(self, index: RaftIndex, command: bytes) -> ErrorCode:
        """Apply one Raft entry (a list of metadata commands); the first refusal among them is the result."""
        applied = self._applying.take(self.image, index, command)
        self._check_level(applied.image)
        for topic_id in applied.changes.topics_deleted:
            if (topic := self.image.topics.get(topic_id)) is not None:
                self.deletions.append(Deletion(applied.image.time_ms, topic.name, len(topic.partitions)))
        self.image = applied.image
        self.applied_index = index
        if applied.error is not ErrorCode.NONE:
            _log.info("metadata entry %d: a command was refused with %s", index, applied.error.name)
        if applied.changes:
            self._publish(applied.changes)
        if applied.outcomes:
            for listener in self._outcome_listeners:
                listener(index, applied.outcomes)
        return applied.error

    def replayed(self, state: bytes | None, entries: Iterable[tuple[RaftIndex, bytes]]) -> Image:
        """The image after a snapshot and further entries, which need not be committed. The store does not change."""
        image = Image.empty() if state is None else snapshot.decode(state)
        self._check_level(image)
        for index, command in entries:
            image = _applied(image, index, command).image
            self._check_level(image)
        return image

    def snapshot(self) -> Iterator[bytes]:
        return snapshot.pieces(self.image)

    def restore(self, index: RaftIndex, data: bytes) -> None:
        restored, changes = self._restoring.take(self.image, data)
        self._check_level(restored)
        self.image = restored
        self.applied_index = index
        self._publish(changes)

    def _check_level(self, image: Image) -> None:
        """Stop at an unsupported feature level, because this node could misinterpret the commands that follow.

        Raises:
            UnknownCommandError: the level is not supported.
        """
        if image.cluster_id and image.feature_level not in self._features:
            raise UnknownCommandError(
                f"the cluster's metadata has feature level {image.feature_level}, "
                f"this node knows {self._features}: upgrade this node"
            )

    @property
    def feature_level(self) -> int:
        return self.image.feature_level

    def topic_id(self, name: str) -> TopicId | None:
        return self.image.topic_ids.get(name)

    def topic_name(self, topic_id: TopicId) -> str | None:
        topic = self.image.topics.get(topic_id)
        return None if topic is None else topic.name

    def address(self, node_id: NodeId, listener: str) -> tuple[str, int, str | None] | None:
        broker = self.image.brokers.get(node_id)
        if broker is None:
            return None
        endpoint = broker.endpoint_for(listener)
        return endpoint.host, endpoint.port, broker.rack

    @staticmethod
    def allowed(resource_type: AclResourceType, name: str = CLUSTER_NAME) -> int:
        """Without an authorizer, all operations are allowed."""
        return sum([1 << each for each in OPERATIONS_OF[resource_type]])

    async def wait_for(self, condition: Callable[[Image], bool], *, timeout_s: float) -> bool:
        """Wait until the image on this node meets `condition`; False when it has not after `timeout_s`."""
        if condition(self.image):
            return True
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiters[waiter] = condition
        try:
            async with asyncio.timeout(timeout_s):
                await waiter
        except TimeoutError:
            return False
        finally:
            del self._waiters[waiter]
        return True

    async def wait_for_each[T](self, rows: Iterable[T], shows: Callable[[Image, T], bool], *, timeout_s: float) -> None:
        """Wait until the image has shown every row, for at most `timeout_s`. A change checks only the first missing row.

        `rows` is read in slices, so it may be a lazy iterator.
        """
        now, left = asyncio.get_running_loop().time, iter(rows)
        deadline = now() + timeout_s

        def next_missing() -> Callable[[Image], bool] | None:
            for row in sliced(left):
                if not shows(self.image, row):
                    return partial(lambda row, image: shows(image, row), row)
            return None

        while (condition := await in_slices(next_missing)) is not None:
            if not await self.wait_for(condition, timeout_s=deadline - now()):
                return

    def _publish(self, changes: Changes) -> None:
        for listener in self._listeners:
            listener(self.image, changes)
        for waiter, condition in self._waiters.items():
            try:
                if not waiter.done() and condition(self.image):
                    waiter.set_result(None)
            except Exception as error:  # noqa: BLE001 - it fails the caller that waits, and not Raft
                waiter.set_exception(error)
