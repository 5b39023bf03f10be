"""Finds the position of partitions that have none: their beginning or end, as the reset policy or a seek said."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable

from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.offsets import list_offsets
from raftkafka.model.errors import ApiError, ErrorCode


class Lookups:
    """A concurrent seek takes precedence: results for an older generation are dropped."""

    def __init__(
        self,
        *,
        router: Router,
        timeout_s: float,
        isolation_level: int,
        on_found: Callable[[list[PartitionFetch]], None],
        on_error: Callable[[PartitionFetch, ApiError], None],
    ) -> None:
        self._router = router
        self._timeout_s = timeout_s
        self._isolation_level = isolation_level
        self._on_found = on_found
        self._on_error = on_error
        self._tasks: set[asyncio.Task[None]] = set()

    def begin(self, states: Iterable[PartitionFetch]) -> None:
        """Resolve each partition's `reset_to` in the background."""
        asked = [(state, state.generation) for state in states]
        for state, _ in asked:
            state.looking_up = True
        task = asyncio.get_running_loop().create_task(self._look_up(asked))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def stop(self) -> None:
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _look_up(self, asked: list[tuple[PartitionFetch, int]]) -> None:
        targets = {state.topic_partition: state.reset_to for state, _ in asked if state.reset_to is not None}
        try:
            found = await list_offsets(
                self._router, targets, timeout_s=self._timeout_s, isolation_level=self._isolation_level
            )
        except ApiError as error:
            if error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION and len(asked) > 1:
                # One partition does not exist: repeat the lookup without it.
                for state, generation in asked:
                    if state.generation == generation:
                        self.begin([state])
                return
            for state, generation in asked:
                if state.generation == generation:
                    state.looking_up = False
                    self._on_error(state, error)
            return
        states = [state for state, generation in asked if state.generation == generation]
        for state in states:
            state.began_at = found[state.topic_partition].offset
            state.seek(state.began_at)
            state.looking_up = False
        self._on_found(states)
