"""A cluster with plain calls, on an event loop in its own thread.

Layer 6. Clients can run in any thread or process. Invariant: the thread ends with the `with` block, and no call
outlives it.
"""

from __future__ import annotations

import asyncio
import atexit
import os
from collections.abc import Callable, Coroutine, Iterable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path
from threading import Thread
from types import TracebackType
from typing import Any, Protocol, Self, TypeVar

from raftkafka.client import ConsumerRecord, TopicPartition
from raftkafka.testing.cluster import WAIT_S, Cluster
from raftkafka.testing.collector import collecting_elsewhere
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.faults.names import ErrorName
from raftkafka.testing.faults.plan import Fault
from raftkafka.testing.forks import ForkSafeLoop
from raftkafka.testing.reported import REPORTED
from raftkafka.testing.share_records import SharedRecord

_T = TypeVar("_T")


class BlockingCluster:
    """`cluster.Cluster` with plain calls: `with BlockingCluster(nodes=3) as cluster:`. The arguments are the same."""

    def __init__(
        self,
        *,
        nodes: int = 1,
        processes: bool = False,
        topics: Iterable[str] | Mapping[str, int] = (),
        properties: Mapping[str, str] | None = None,
        directory: Path | None = None,
        load: str | os.PathLike[str] | None = None,
        schema_registry: bool = False,
        port: int = 0,
        first_node_id: int = 1,
    ) -> None:
        self._cluster = Cluster(
            nodes=nodes,
            processes=processes,
            topics=topics,
            properties=properties,
            directory=directory,
            load=load,
            schema_registry=schema_registry,
            port=port,
            first_node_id=first_node_id,
        )
        self._born: Future[tuple[asyncio.AbstractEventLoop, Callable[[], None]]] = Future()
        self._started: Future[None] = Future()
        self._ended: Future[None] = Future()
        self._thread: Thread | None = None

    def __enter__(self) -> Self:
        if self._thread is not None:
            raise ClusterError("this cluster has been started before; make another")
        # Python waits for other threads before it runs exit handlers, so a cluster that is never stopped would hang it.
        self._thread = Thread(target=self._run, name="raftkafka-cluster", daemon=True)
        atexit.register(self._join)
        self._thread.start()
        try:
            self._started.result()
        except BaseException:
            self._join()
            raise
        REPORTED.started(self)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._join()
        if error is None and self._ended.done():
            self._ended.result()

    # Same methods as `Cluster`

    @property
    def node_ids(self) -> tuple[int, ...]:
        return self._cluster.node_ids

    @property
    def bootstrap(self) -> str:
        return self._cluster.bootstrap

    @property
    def schema_registry_url(self) -> str:
        return self._cluster.schema_registry_url

    def records(
        self, topic: str, *, at_least: int = 0, uncommitted: bool = False, timeout: float = WAIT_S
    ) -> list[ConsumerRecord]:
        return self._call(self._cluster.records(topic, at_least=at_least, uncommitted=uncommitted, timeout=timeout))

    def committed(self, group: str) -> dict[TopicPartition, int]:
        return self._call(self._cluster.committed(group))

    def share_records(self, topic: str, group: str, *, uncommitted: bool = False) -> list[SharedRecord]:
        return self._call(self._cluster.share_records(topic, group, uncommitted=uncommitted))

    def wait_until_consumed(self, topic: str, group: str, *, timeout: float = WAIT_S) -> None:
        self._call(self._cluster.wait_until_consumed(topic, group, timeout=timeout))

    def story(self, since: float = 0) -> str:
        async def on_the_loop() -> str:
            return self._cluster.story(since)

        return self._cluster.story(since) if self._ended.done() else self._call(on_the_loop())

    def leader(self, topic: str, partition: int = 0) -> int:
        return self._call(self._cluster.leader(topic, partition))

    def logs(self) -> Mapping[int, str]:
        return self._cluster.logs()

    def create_topic(self, name: str, partitions: int = 1, *, configs: Mapping[str, str] | None = None) -> str:
        return self._call(self._cluster.create_topic(name, partitions, configs=configs))

    def configure_group(self, group: str, configs: Mapping[str, str]) -> None:
        self._call(self._cluster.configure_group(group, configs))

    def fail(
        self,
        api: str | int,
        error: ErrorName,
        times: int | None = 1,
        *,
        topic: str | None = None,
        client_id: str | None = None,
    ) -> Fault:
        return self._call(self._cluster.fail(api, error, times, topic=topic, client_id=client_id))

    def delay(
        self,
        api: str | int,
        ms: float,
        times: int | None = None,
        *,
        topic: str | None = None,
        client_id: str | None = None,
    ) -> Fault:
        return self._call(self._cluster.delay(api, ms, times, topic=topic, client_id=client_id))

    def hold(self, topic: str) -> Fault:
        return self._call(self._cluster.hold(topic))

    def release(self, topic: str) -> None:
        self._call(self._cluster.release(topic))

    def kill(self, node_id: int) -> None:
        self._call(self._cluster.kill(node_id))

    def stop(self, node_id: int) -> None:
        self._call(self._cluster.stop(node_id))

    def restart(self, node_id: int) -> None:
        self._call(self._cluster.restart(node_id))

    def partition(self, one: int, other: int) -> None:
        self._call(self._cluster.partition(one, other))

    def heal(self) -> None:
        self._call(self._cluster.heal())

    def advance(self, seconds: float) -> None:
        self._call(self._cluster.advance(seconds))

    def _recover(self) -> None:
        if not self._cluster._forks.in_child:
            self._call(self._cluster._recover())

    # The thread

    def _run(self) -> None:
        try:
            with collecting_elsewhere(), asyncio.Runner(loop_factory=ForkSafeLoop) as runner:
                runner.run(self._live())
        except BaseException as error:  # noqa: BLE001 - raised again in the waiting thread
            for awaited in (self._born, self._started, self._ended):
                if not awaited.done():
                    awaited.set_exception(error)
        else:
            self._ended.set_result(None)

    async def _live(self) -> None:
        own, leave = asyncio.current_task(), asyncio.Event()

        def end() -> None:
            leave.set()
            if own is not None and not self._started.done():
                own.cancel()

        self._born.set_result((asyncio.get_running_loop(), end))
        async with self._cluster:
            self._started.set_result(None)
            await leave.wait()

    def _join(self) -> None:
        atexit.unregister(self._join)
        if self._thread is None or self._cluster._forks.in_child:
            return
        with suppress(Exception):  # if the loop never started, `_started` has the error
            loop, end = self._born.result()
            loop.call_soon_threadsafe(end)
        self._thread.join()

    def _call(self, work: Coroutine[Any, Any, _T]) -> _T:
        __tracebackhide__ = True  # pytest shows the line of the test and the message
        try:
            self._cluster._forks.check()
            if not self._started.done() or self._ended.done():
                raise ClusterError("the cluster does not run; use it in `with`")
        except ClusterError:
            work.close()
            raise
        loop, _ = self._born.result()
        try:
            return asyncio.run_coroutine_threadsafe(work, loop).result()
        except ClusterError as error:
            raise error.with_traceback(None) from None


class ClusterFactory(Protocol):
    """The type of the fixture `rk_cluster`."""

    def __call__(
        self,
        *,
        nodes: int = 1,
        processes: bool = False,
        topics: Iterable[str] | Mapping[str, int] = (),
        properties: Mapping[str, str] | None = None,
        load: str | os.PathLike[str] | None = None,
        schema_registry: bool = False,
        port: int = 0,
        first_node_id: int = 1,
    ) -> BlockingCluster:
        """A running cluster, which ends with the test. The arguments are those of `Cluster`."""
        ...
