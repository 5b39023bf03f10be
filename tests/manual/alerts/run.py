"""Checks that every alert fires and then resolves, using a real Prometheus and real faults in a real cluster.

`make test-alerts` runs it and prints the results. It uses the rules of ops/prometheus with shorter waits; see
`tests.support.monitoring.prometheus_server`. Injecting all causes requires root: one needs a small file system, and two need a C compiler.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import shutil
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from raftkafka.client.admin.open_transactions import open_transactions
from raftkafka.model.errors import RaftKafkaError
from raftkafka.node.main import load_settings
from raftkafka.node.raft_files import DIRECTORY_NAME
from raftkafka.operations.certificates import issue_into
from raftkafka.operations.local.layout import HOST
from raftkafka.operations.offline.restoring import follow
from tests.manual.alerts.cluster import WITH_SMALL_DISK, Breakable
from tests.manual.alerts.links import LinkFaults
from tests.support.clusters import Cluster
from tests.support.groups.failing_jobs import create_letters, create_queue, lose, work
from tests.support.late_schedule import REMINDERS, miss_target
from tests.support.monitoring.prometheus_server import RULES, Prometheus, why_no_prometheus
from tests.support.open_transactions import leave_hanging
from tests.support.plugins.skips import is_refused
from tests.support.stores.tiers import TIERED, with_store
from tests.support.waiting import eventually

LIMIT_S: Final = 120.0
"""The timeout for an alert to fire, and again to resolve; only a broken alert should reach it."""
PARTITIONS: Final = 6
RECORDS_PER_S: Final = 60
TRANSACTION_MAX_MS: Final = 3_000
"""The maximum time that a transaction may stay open."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Cause:
    """`strike` injects the fault and returns or runs until cancelled; `mend` undoes it. `why_not`: what is missing."""

    alerts: tuple[str, ...]
    text: str
    strike: Callable[[], Awaitable[None]]
    mend: Callable[[], Awaitable[None]]
    why_not: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    alert: str
    cause: str
    fired_s: float | None
    resolved_s: float | None
    skipped: str | None = None

    @property
    def is_good(self) -> bool:
        if self.skipped is not None:
            return not is_refused(self.skipped)
        return self.fired_s is not None and self.resolved_s is not None


class Trial:
    def __init__(self, breakable: Breakable, prometheus: Prometheus, source: Cluster) -> None:
        self._breakable = breakable
        self.cluster = cluster = breakable.cluster
        self.prometheus = prometheus
        self._link = LinkFaults(cluster, source)

    def causes(self) -> list[list[Cause]]:
        """The causes in one list run concurrently: they trigger different alerts and do not interfere."""
        no_library, no_disk = self._breakable.why_no_library, self._breakable.why_no_small_disk
        certificate = partial(issue_into, self.cluster.directory / "certs", "node", hosts=[HOST])
        return [
            [
                Cause(
                    alerts=("RaftKafkaAtRisk",),
                    text="a topic has one replica",
                    strike=lambda: self.cluster.create_topic("lonely", replicas=1),
                    mend=self._add_replicas,
                ),
                Cause(
                    alerts=("RaftKafkaBackgroundTaskFailing", "RaftKafkaBackgroundWorkStuck"),
                    text="a periodic task of node 2 raises an exception",
                    strike=lambda: self._fault(2, "bug", on=True),
                    mend=lambda: self._fault(2, "bug", on=False),
                ),
            ],
            [
                Cause(
                    alerts=("RaftKafkaConsumerLagGrowing",),
                    text="the consumer stopped, producers go on",
                    strike=self._stop_consuming,
                    mend=self._catch_up,
                ),
                Cause(
                    alerts=("RaftKafkaClockSkew",),
                    text="the clock of node 2 is 3 s ahead (preloaded library)",
                    strike=lambda: self._fault(2, "skew", on=True),
                    mend=lambda: self._fault(2, "skew", on=False),
                    why_not=no_library,
                ),
                Cause(
                    alerts=("RaftKafkaDiskFilling",),
                    text="somebody fills the small file system of a log directory of node 3",
                    strike=self._fill_disk,
                    mend=self._empty_disk,
                    why_not=no_disk,
                ),
                Cause(
                    alerts=("RaftKafkaLogDirectoryOffline",),
                    text="a log directory of node 1 is removed",
                    strike=self._remove_directory,
                    mend=lambda: self._restart(1),
                ),
            ],
            [
                Cause(
                    alerts=("RaftKafkaHangingTransaction",),
                    text="the coordinators forget an open transaction",
                    strike=self._leave_hanging,
                    mend=self._abort_hanging,
                ),
                Cause(
                    alerts=("RaftKafkaCertificateExpiring",),
                    text="the certificate of the nodes has two days left",
                    strike=lambda: asyncio.to_thread(certificate, days=2),
                    mend=lambda: asyncio.to_thread(certificate, days=365),
                ),
                Cause(
                    alerts=("RaftKafkaCannotRestart",),
                    text="the settings file of node 2 gets an invalid value",
                    strike=lambda: asyncio.to_thread(self.cluster.configure, 2, {"num.partitions": "many"}),
                    mend=lambda: asyncio.to_thread(self.cluster.configure, 2, {"num.partitions": "1"}),
                ),
                Cause(
                    alerts=("RaftKafkaSlowSync",),
                    text="every sync of node 3 takes 0.4 s longer (preloaded library)",
                    strike=lambda: self._fault(3, "slow", on=True),
                    mend=lambda: self._fault(3, "slow", on=False),
                    why_not=no_library,
                ),
            ],
            [
                Cause(
                    alerts=("RaftKafkaDiskHangs",),
                    text="no sync of node 3 ends (preloaded library)",
                    strike=lambda: self._fault(3, "hang", on=True),
                    mend=lambda: self._fault(3, "hang", on=False),
                    why_not=no_library,
                ),
            ],
            [
                Cause(
                    alerts=("RaftKafkaDeadLettersBlocked",),
                    text="a worker rejects a record, and the dead-letter topic is missing",
                    strike=self._fail_job,
                    mend=lambda: create_letters(self.cluster),
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaDeadLetters",),
                    text="a worker rejects a record",
                    strike=lambda: self._fail_job(has_topic=True),
                    mend=lambda: asyncio.sleep(0),
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaDeliveryLate",),
                    text="a record is due, and the target of its schedule is missing",
                    strike=lambda: miss_target(self.cluster),
                    mend=lambda: self.cluster.create_topic(REMINDERS),
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaRecordsLost",),
                    text="a worker rejects a record without a dead-letter topic, and another record is deleted",
                    strike=lambda: lose(self.cluster),
                    mend=lambda: asyncio.sleep(0),
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaLinkLagging",),
                    text="a link is throttled far below the rate of its source",
                    strike=self._link.throttle,
                    mend=self._link.lift_throttle,
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaLinkTopicStopped",),
                    text="the source of a link deletes a topic",
                    strike=self._link.delete_at_source,
                    mend=self._link.delete_copy,
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaLinkProblems",),
                    text="the source of a link gets a topic that exists here with other records",
                    strike=self._link.create_on_both_sides,
                    mend=self._link.delete_own_topic,
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaLinkSourceUnreachable",),
                    text="the source of a link is killed",
                    strike=self._link.kill_source,
                    mend=self._link.start_source,
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaUploadsStalled", "RaftKafkaObjectStoreFailing"),
                    text="the object store refuses the objects of topics",
                    strike=self._block_uploads,
                    mend=lambda: asyncio.to_thread(self._in_the_way.unlink),
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaEventLoopStalls",),
                    text="node 3 is stopped for 0.4 s, again and again",
                    strike=self._stutter,
                    mend=lambda: self._resume(3),
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaElectionStorm",),
                    text="whoever leads Raft is stopped for 1.5 s",
                    strike=self._depose,
                    mend=lambda: self._resume(1, 2, 3),
                )
            ],
            [
                Cause(
                    alerts=(
                        "RaftKafkaNodeDown",
                        "RaftKafkaUnderReplicated",
                        "RaftKafkaUnderMinIsr",
                        "RaftKafkaPartitionsWithoutLeader",
                        "RaftKafkaBackupIsOld",
                    ),
                    text="node 3 is killed",
                    strike=self._kill_replicas,
                    mend=lambda: self._start(3),
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaVoterWithoutVote",),
                    text="node 3 has lost its Raft files and comes back with new ones",
                    strike=self._lose_vote,
                    mend=self._vote_anew,
                )
            ],
            [
                Cause(
                    alerts=("RaftKafkaNoQuorum",),
                    text="nodes 2 and 3 are killed",
                    strike=lambda: self._kill(2, 3),
                    mend=lambda: self._start(2, 3),
                )
            ],
        ]

    async def see(self, cause: Cause) -> list[Row]:
        """Inject the fault until all its alerts have fired, then repair it and wait until they resolve."""
        if cause.why_not is not None:
            return [
                Row(alert=alert, cause=cause.text, fired_s=None, resolved_s=None, skipped=cause.why_not)
                for alert in cause.alerts
            ]
        # Alerts from an earlier cause may still be firing.
        await self._seconds_until(cause.alerts, firing=False)
        striking = asyncio.ensure_future(cause.strike())
        try:
            fired = await self._seconds_until(cause.alerts, firing=True, striking=striking)
        finally:
            striking.cancel()
            await asyncio.gather(striking, return_exceptions=True)
            await cause.mend()
        ended = await self._seconds_until(cause.alerts, firing=False)
        rows = [
            Row(alert=alert, cause=cause.text, fired_s=fired.get(alert), resolved_s=ended.get(alert))
            for alert in cause.alerts
        ]
        for row in rows:
            print(f"{row.alert}: fires after {row.fired_s}, is over after {row.resolved_s}", file=sys.stderr)
        return rows

    async def _seconds_until(
        self, alerts: tuple[str, ...], *, firing: bool, striking: asyncio.Future[None] | None = None
    ) -> dict[str, float]:
        began = time.monotonic()
        seen: dict[str, float] = {}
        while len(seen) < len(alerts) and time.monotonic() - began < LIMIT_S:
            if striking is not None and striking.done():
                striking.result()
            now = await self.prometheus.firing()
            for alert in alerts:
                if (alert in now) is firing:
                    seen.setdefault(alert, round(time.monotonic() - began, 1))
            await asyncio.sleep(0.2)
        return seen

    # Faults and their repairs

    async def _fault(self, node_id: int, name: str, *, on: bool) -> None:
        self._breakable.fault(node_id, name, on=on)

    async def _block_uploads(self) -> None:
        async def owner() -> Path | None:
            return next(self.cluster.directory.glob("objects/*/owner"), None)

        await self.cluster.create_topic("history", **TIERED)
        self._in_the_way = (await eventually(owner, "the store is claimed")).with_name("topics")
        self._in_the_way.touch()
        async with Producer(self.cluster.bootstrap) as producer:
            for _ in range(5):
                await producer.send_and_wait("history", bytes(3_000))

    async def _add_replicas(self) -> None:
        async with Admin(self.cluster.bootstrap) as admin:
            await admin.alter_partition_reassignments({TopicPartition("lonely", 0): self.cluster.node_ids})

    async def _kill_replicas(self) -> None:
        await self.cluster.create_topic("strict", partitions=3, min_insync_replicas="3")
        await self.cluster.create_topic("single", partitions=3, replicas=1)
        self.cluster.kill(3)

    async def _kill(self, *node_ids: int) -> None:
        self.cluster.kill(*node_ids)

    async def _start(self, *node_ids: int) -> None:
        self.cluster.start(*node_ids)
        await self.cluster.ready()

    async def _restart(self, node_id: int) -> None:
        self.cluster.kill(node_id)
        await self._start(node_id)

    async def _lose_vote(self) -> None:
        # The alert fires while the node is still down: shield the restart from cancellation.
        self._with_new_files = asyncio.ensure_future(self._renew_raft_files())
        await asyncio.shield(self._with_new_files)
        await asyncio.Event().wait()

    async def _renew_raft_files(self) -> None:
        self.cluster.kill(3)
        place = self.cluster.place(3)
        shutil.rmtree(place.directory / DIRECTORY_NAME)
        await asyncio.to_thread(follow, load_settings(str(place.properties)))
        await self._start(3)

    async def _vote_anew(self) -> None:
        await self._with_new_files
        async with Admin(self.cluster.bootstrap) as admin:
            await admin.remove_voter(3)
            await admin.add_voter(3, HOST, self.cluster.place(3).ports.raft)

    async def _resume(self, *node_ids: int) -> None:
        for node_id in node_ids:
            self.cluster.resume(node_id)

    async def _stutter(self) -> None:
        while True:
            self.cluster.pause(3)
            await asyncio.sleep(0.4)
            self.cluster.resume(3)
            await asyncio.sleep(0.4)

    async def _depose(self) -> None:
        while True:
            leading = await self.prometheus.query("raftkafka_raft_is_leader == 1")
            for labels, _ in leading[:1]:
                port = int(labels["instance"].rpartition(":")[2])
                node_id = next(place.node_id for place in self.cluster.places if place.ports.http == port)
                self.cluster.pause(node_id)
                await asyncio.sleep(1.5)
                self.cluster.resume(node_id)
            await asyncio.sleep(1.0)

    async def _stop_consuming(self) -> None:
        await self.commit(at_end=False)

    async def _catch_up(self) -> None:
        await self.commit(at_end=True)

    async def commit(self, *, at_end: bool) -> None:
        places = [TopicPartition("orders", partition) for partition in range(PARTITIONS)]
        async with Consumer(self.cluster.bootstrap, group_id="billing", enable_auto_commit=False) as consumer:
            consumer.assign(places)
            ends = await consumer.end_offsets(places) if at_end else dict.fromkeys(places, 0)
            await consumer.commit(ends)

    async def _fail_job(self, *, has_topic: bool = False) -> None:
        await create_queue(self.cluster)
        if has_topic:
            await create_letters(self.cluster)
        await work(self.cluster)

    async def _leave_hanging(self) -> None:
        await leave_hanging(self.cluster, "orders", timeout_ms=TRANSACTION_MAX_MS)
        await asyncio.Event().wait()

    async def _abort_hanging(self) -> None:
        async with Admin(self.cluster.bootstrap) as admin:
            for each in await open_transactions(admin, [TopicPartition("orders", 0)]):
                await admin.abort_transaction(each.abort_spec)

    async def _fill_disk(self) -> None:
        disk = shutil.disk_usage(self._filler.parent)
        with self._filler.open("ab", buffering=0) as file:
            while file.tell() < disk.total * 0.9:
                file.write(b"\1" * (1 << 20))
                await asyncio.sleep(0.25)
        await asyncio.Event().wait()

    async def _empty_disk(self) -> None:
        self._filler.unlink(missing_ok=True)

    @property
    def _filler(self) -> Path:
        return self._breakable.second_directory(WITH_SMALL_DISK) / "filler"

    async def _remove_directory(self) -> None:
        directory = self._breakable.second_directory(1)
        shutil.rmtree(directory.rename(directory.with_suffix(".gone")))  # the node would add files during the removal


async def produce(bootstrap: str) -> None:
    """Produce records at a steady rate, whatever happens to the cluster."""
    async with Producer(bootstrap, acks="all", delivery_timeout_ms=10_000) as producer:
        while True:
            for number in range(RECORDS_PER_S // 10):
                with contextlib.suppress(RaftKafkaError):
                    await producer.send("orders", b"%d" % number * 20, partition=number % PARTITIONS)
            await asyncio.sleep(0.1)


def table(rows: list[Row]) -> str:
    lines = ["| alert | cause | fires after | is over after |", "|---|---|---|---|"]
    for row in rows:
        fired, ended = [
            f"{seconds:.1f} s" if seconds is not None else "never" for seconds in (row.fired_s, row.resolved_s)
        ]
        if row.skipped is not None:
            fired, ended = f"skipped: {row.skipped}", ""
        lines.append(f"| `{row.alert}` | {row.cause} | {fired} | {ended} |")
    return "\n".join(lines)


async def run(directory: Path, only: set[str]) -> list[Row]:
    properties = {
        **with_store(directory / "cluster" / "objects"),
        "backup.enable": "true",
        "backup.interval.ms": "2000",
        "offsets.topic.num.partitions": "5",
        "log.retention.check.interval.ms": "1000",
        "transaction.max.timeout.ms": str(TRANSACTION_MAX_MS),
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
    }
    breakable = Breakable(directory / "cluster", properties)
    cluster = breakable.cluster
    source = Cluster(directory / "source", 1, {})
    prometheus = Prometheus(
        directory / "prometheus",
        [f"{HOST}:{place.ports.http}" for place in cluster.places],
        cluster.more_ports().http,
    )
    load: asyncio.Task[None] | None = None
    rows: list[Row] = []
    try:
        cluster.start()
        await cluster.ready()
        await cluster.create_topic("orders", partitions=PARTITIONS)
        await prometheus.start()
        load = asyncio.create_task(produce(cluster.bootstrap))
        trial = Trial(breakable, prometheus, source)
        # Commit first: logs created later would recreate a log directory that was removed.
        await trial.commit(at_end=True)
        for group in trial.causes():
            wanted = [cause for cause in group if not only or only & set(cause.alerts)]
            for some in await asyncio.gather(*[trial.see(cause) for cause in wanted]):
                rows += some
        for problem in await prometheus.unhealthy_rules():
            print(f"a rule cannot be evaluated: {problem}", file=sys.stderr)
            rows.append(Row(alert=problem.partition(":")[0], cause="evaluation", fired_s=None, resolved_s=None))
    finally:
        if load is not None:
            load.cancel()
            await asyncio.gather(load, return_exceptions=True)
        prometheus.close()
        cluster.close()
        source.close()
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.manual.alerts.run", description=__doc__)
    parser.add_argument("alerts", nargs="*", help="only these")
    options = parser.parse_args()
    if (reason := why_no_prometheus()) is not None:
        print(reason, file=sys.stderr)
        return 1
    with tempfile.TemporaryDirectory(prefix="raftkafka-alerts-") as directory:
        rows = asyncio.run(run(Path(directory), set(options.alerts)))
    print(table(rows))
    groups = yaml.safe_load((RULES / "alerts.yml").read_text())["groups"]
    everything = set(options.alerts) or {rule["alert"] for group in groups for rule in group["rules"]}
    seen = {row.alert for row in rows}
    for alert in sorted(everything - seen):
        print(f"{alert}: nothing here makes it fire")
    return 0 if everything <= seen and all(row.is_good for row in rows) else 1


if __name__ == "__main__":
    sys.exit(main())
