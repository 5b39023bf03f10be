"""Logs what has happened to the partitions of this node, in one line for many partitions.

A failover changes thousands of partitions in several steps. The steps of one second are compared later and in
slices, so logging does not delay the failover. `rk why` has the history of a single partition.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.ids import NO_NODE, NodeId
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.partition")

COLLECT_S: Final = 1.0
TOPICS_MAX: Final = 4
PARTITIONS_MAX: Final = 3
"""So many topics, and so many partitions of each, get lines of their own, by which the journal can be filtered."""
NAMES_MAX: Final = 5

_Event = tuple[int, str]
"""The level and the text."""
_CREATED: Final = logging.INFO, "created"
_DELETED: Final = logging.INFO, "deleted"


class PartitionEvents:
    """`is_current` is False while the node replays changes that happened before its start."""

    def __init__(self, *, node_id: NodeId, store: MetadataStore, is_current: Callable[[], bool]) -> None:
        self._node_id = node_id
        self._is_current = is_current
        self._image = store.image
        self._steps: list[tuple[Image, Image, Changes]] = []
        self._task: asyncio.Task[None] | None = None
        self._stopping = asyncio.Event()
        store.subscribe(self._on_change)

    async def stop(self) -> None:
        """Log what has been collected."""
        self._stopping.set()
        if self._task is not None:
            await asyncio.wait([self._task])

    def _on_change(self, image: Image, changes: Changes) -> None:
        before, self._image = self._image, image
        if changes.partitions and self._is_current() and not self._stopping.is_set():
            self._steps.append((before, image, changes))
            if self._task is None:
                self._task = background.start(TaskKind.PARTITION_EVENTS, self._run)

    async def _run(self) -> None:
        try:
            while self._steps:
                await runner.pause(COLLECT_S, wake=self._stopping)
                for event, topics in (await in_slices(self._collect)).items():
                    _tell(event, topics)
        finally:
            self._task = None

    def _collect(self) -> dict[_Event, dict[str, set[int]]]:
        steps, self._steps = self._steps, []
        found: dict[_Event, dict[str, set[int]]] = {}
        for before, after, changes in steps:
            for key in sliced(changes.partitions):
                topic = after.topics.get(key.topic_id) or before.topics.get(key.topic_id)
                for event in self._events(before.partition(key), after.partition(key)):
                    assert topic is not None
                    found.setdefault(event, {}).setdefault(topic.name, set()).add(key.partition)
        return found

    def _events(self, old: PartitionState | None, new: PartitionState | None) -> Iterator[_Event]:
        own = self._node_id
        had, has = old is not None and own in old.replicas, new is not None and own in new.replicas
        if not (had or has):
            return
        if old is None or new is None:
            yield _CREATED if old is None else _DELETED
            return
        if had != has:
            yield logging.INFO, "reassigned to this node" if has else "reassigned away from this node"
        if new.leader != old.leader:
            if new.leader == NO_NODE:
                yield logging.WARNING, "no leader"
            elif new.leader == own:
                yield logging.INFO, "this node leads"
            elif old.leader in (own, NO_NODE):
                yield logging.INFO, f"node {new.leader} leads"
        if new.leader == own:
            # A replica that a reassignment has removed is not missing.
            yield from (
                (logging.WARNING, f"node {each} left the ISR")
                for each in old.isr
                if each not in new.isr and each in new.replicas
            )
            yield from ((logging.INFO, f"node {each} joined the ISR") for each in new.isr if each not in old.isr)


def _tell(event: _Event, topics: dict[str, set[int]]) -> None:
    level, text = event
    if len(topics) > TOPICS_MAX:
        count = sum(map(len, topics.values()))
        _log.log(level, "%d partitions of %s: %s", count, some(sorted(topics), NAMES_MAX), text)
        return
    for topic, indexes in sorted(topics.items()):
        if len(indexes) <= (1 if event in (_CREATED, _DELETED) else PARTITIONS_MAX):
            for index in sorted(indexes):
                _log.log(level, "%s-%d: %s", topic, index, text, extra={"topic": topic, "partition": index})
        else:
            shown = some(sorted(indexes), NAMES_MAX)
            _log.log(level, "%s, partitions %s: %s", topic, shown, text, extra={"topic": topic})
