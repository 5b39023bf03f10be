"""The cluster with the backup: its settings, topics and clients, and the checks of its rounds and points."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Coroutine, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Any, Final
from unittest.mock import patch

from raftkafka.client import ConfigResource
from raftkafka.coordinators.transactions.marker_writing import MarkerWriter
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.services.backup.controller import backup_rounds as rounds
from raftkafka.services.backup.controller import extent_merge as merging
from raftkafka.services.backup.controller import point_chain
from raftkafka.services.backup.controller import restore_fill as fills
from raftkafka.services.backup.leader import upload as saving
from raftkafka.services.backup.leader.consistent_cut import Cutter
from raftkafka.services.object_store import objects
from raftkafka.storage.backup import kept_points as thinning
from raftkafka.storage.backup.names import PointId
from tests.simulation.backup import checks
from tests.simulation.backup.audit import STEP, Audit, AuditedStore
from tests.simulation.backup.checks import Moment
from tests.simulation.backup.clients import COMPACTED, LEDGER, SCRATCH, STAGES, STATES, TOPICS, WORKER, Clients
from tests.simulation.backup.truth import Truth
from tests.simulation.links.sites import admin_of, insist
from tests.simulation.observers import replaced_on
from tests.simulation.run import Run, StuckError, Tally, configure, until_none
from tests.simulation.task_failures import TASK_FAILURE
from tests.simulation.tiers.archive import is_unclean
from tests.simulation.tiers.clients import TOPIC as ARCHIVE
from tests.simulation.tiers.feature import CATCH_UP_S, Store
from tests.support.simulated.loop import OWNER

OWN_BYTES: Final = 1_000
HOUR_MS: Final = 3_600_000


async def within_time(run: Run, what: str, work: Coroutine[Any, Any, Any]) -> Any:
    """Run `work` as a client. Raises StuckError if it takes too long."""
    try:
        async with asyncio.timeout(CATCH_UP_S):
            return await run.client(work)
    except TimeoutError:
        raise StuckError(f"{what} does not end within {CATCH_UP_S:g} s") from None


class Source(Store):
    """`moments` has the cuts by their time. Sizes and ages are so small that a run has merges, ledgers and thinning."""

    def __init__(self, run: Run) -> None:
        super().__init__(run, topics=(ARCHIVE,))
        random = self.random = self.new_random()
        self.audit = Audit(self.watch, self.actions, on_point=self._check_owner)
        self.truth = Truth(self.world, (*TOPICS, ARCHIVE, OFFSETS_TOPIC), (ARCHIVE,) * is_unclean(run))
        self.clients = Clients(self.world, self.new_random())
        self.has_queue = random.random() < 0.4
        self.moments: dict[int, Moment] = {}
        run.history.compacted |= {*COMPACTED, "again"}
        self._hosts = {node.host: node for node in self.world.nodes.values()}
        self._retention_ms = random.choice([1_000, 2_500, HOUR_MS])
        self._step_s = random.choice([0.001, 5.0])
        self._skew_s = random.choice([0.01, 0.05, 0.08])
        self._last_cuts: dict[object, Any] = {}
        self._unowned: set[int] = set()
        self._steps: Counter[tuple[str, int]] | None = None
        for node in self.world.nodes.values():
            node.object_store = AuditedStore(self.audit, node.host, is_owner=True)
        backup = {"backup_interval_ms": random.choice([500, 800, 800]), "backup_retention_ms": self._retention_ms}
        configure(self.world.nodes.values(), "object_store", backup_enable=True, task_interval_ms=700, **backup)
        run.observers += [self.truth.observing(), self._observing()]

    @contextmanager
    def _observing(self) -> Iterator[None]:
        random = self.random
        with ExitStack() as stack:
            for module, name, value in (
                (saving, "OWN_BYTES", OWN_BYTES),
                (saving, "PART_BYTES", 2 * OWN_BYTES),
                (saving, "CACHED_BYTES", OWN_BYTES // 2),
                (saving, "STEP_S", self._step_s),
                (merging, "OWN_BYTES", OWN_BYTES),
                (merging, "EXTENT_BYTES", 300),
                (merging, "AGE_S", random.choice([3, 86_400])),
                (rounds, "MERGE_EVERY", random.choice([2, 3])),
                (objects, "PUT_PAUSES_S", random.choice([(), objects.PUT_PAUSES_S])),
                (rounds, "HOLDS_S", random.choice([(0.25,), (0.05, 0.25), rounds.HOLDS_S])),
                (point_chain, "LEDGER_MIN_BYTES", 3_000),
                (point_chain, "LEDGER_SHARE", 1),
                (point_chain, "PART_BYTES", 1_500),
                (rounds, "PROGRESS_S", random.choice([0.03, 60.0])),
                (thinning, "SPACING", random.choice([1, 2, 60])),
                (fills, "STEP_PIECES", random.choice([4, 2_000])),
            ):
                stack.enter_context(patch.object(module, name, value))
            for owner, name, observe in (
                (rounds, "take_cut", self._cut),
                (rounds, "merge", self._merge),
                (Cutter, "step", self._cut_step),
                (MarkerWriter, "write", partial(self._delayed, random.choice([0.01, 0.2, 0.4]))),
                (saving.Uploader, "save", self._save),
            ):
                stack.enter_context(replaced_on(self._hosts, owner, name, lambda it, own=observe: partial(own, it)))
            yield

    # Rounds

    async def _cut(self, original: Any, *given: Any) -> Any:
        self._check_problem(self._last_cuts.pop(task := asyncio.current_task(), None))
        self.clients.announce(None)
        await asyncio.sleep(self.random.uniform(0, 0.08))
        before = self.world.loop.now, self.truth.ends(), list(self.clients.transactions)
        has_lost = self._rival.has_won and self._rival._noticed_at < self.world.loop.now
        cut = self._last_cuts[task] = await original(*given)
        self.moments[cut.time_ms] = Moment(*before, self.truth.ends())
        if has_lost:
            self._unowned.add(cut.time_ms)
        self.actions["cuts after the prefix is lost"] += has_lost
        self.actions["cuts with commits that lack markers"] += bool(cut.committing)
        self.actions["cuts that fail"] += cut.problem is not None
        return cut

    def _check_problem(self, last: Any) -> None:
        """O13, when the next cut begins. A cut with a problem may be repeated within its round."""
        node = self._hosts[OWNER.get().host].node
        saved = node.image.backup.saved
        if last is None or saved.complete_ms == last.time_ms or TASK_FAILURE in self.world.faults_injected:
            return
        if last.problem is None or saved.time_ms == last.time_ms:
            self.actions["rounds without a complete point"] += 1
            if node.parts.problems.get(rounds.PROBLEM) is None:
                self.audit.fail("O13", "a round has ended without a complete point, and no problem is reported")

    async def _delayed(self, most_s: float, original: Any, *given: Any) -> Any:
        """Some requests are slow, so that a transaction fits between the steps of a cut, and a cut between its markers."""
        await asyncio.sleep(self.random.choice([0, self.random.uniform(0, most_s)]))
        return await original(*given)

    async def _cut_step(self, original: Any, cutter: Cutter, request: Any) -> Any:
        response = await self._delayed(self._skew_s, original, cutter, request)
        self.clients.announce(request.step)
        return response

    async def _save(self, original: Any, saver: Any, request: Any) -> Any:
        """O12. Of two objects in a row, only one can be small."""
        host, token = OWNER.get().host, STEP.set(put := {})
        try:
            response = await original(saver, request)
        finally:
            if OWNER.get() is not None and STEP.get() is put:
                STEP.reset(token)
        sizes = list(put.values())
        if len(sizes) > 1 + 2 * sum(sizes) // OWN_BYTES:
            self.audit.fail("O12", f"{host} puts objects of {sizes} bytes in one step")
        if self._steps is not None and sizes:  # a merge that compaction has overtaken is refused, and tried again
            self._steps[host, request.generation] += 1
        self.actions["objects of one partition"] += any(each >= OWN_BYTES for each in sizes)
        self.actions["uploads of several steps"] += 0 < len(response.logs) < len(request.jobs)
        self.actions["trails cut back"] += any(each.valid_until >= 0 for each in response.logs)
        return response

    async def _merge(self, original: Any, *given: Any) -> Any:
        merged = await original(*given)
        self.actions["merges"] += len(merged)
        for key, (old, _) in merged.items():
            is_states = key in self.truth.logs and self.truth.logs[key].topic == STATES
            self.actions["compacted logs copied again"] += is_states and old == given[1][key].rows
        return merged

    # Phases

    async def set_up(self) -> None:
        self._admin = admin_of(self.world, self.new_random())
        await self.run.client(self._admin.start())
        await asyncio.gather(*[self.run.client(self._create(each)) for each in TOPICS])
        if self.has_queue:
            earliest = [AlterableConfig(name="share.auto.offset.reset", value="earliest")]
            change = {ConfigResource(ResourceType.GROUP, WORKER.group): earliest}
            await self.run.client(insist(lambda: self._admin.alter_configs(change)))

    def _configs_of(self, name: str) -> dict[str, str]:
        compacted = {"cleanup.policy": "compact", "segment.bytes": "1024", "min.cleanable.dirty.ratio": "0.01"}
        compacted["delete.retention.ms"] = str(self.random.choice([1, 1, 400, 1_500]))
        return compacted if name == STATES else {}

    async def _create(self, name: str) -> None:
        options = {"num_partitions": 1 + (name == LEDGER), "configs": self._configs_of(name)}
        await insist(lambda: self._admin.create_topic(name, **options), ErrorCode.TOPIC_ALREADY_EXISTS)

    async def start(self) -> None:
        await super().start()
        clients = self.clients
        work = [clients.trade("shop", 1), clients.trade("till", 2), clients.print(), *map(clients.copy, STAGES)]
        work += [clients.keep_states(), clients.scribble(), *([clients.work()] if self.has_queue else [])]
        self._work = [self.run.client(each) for each in work]

    async def strike(self) -> None:
        await super().strike()
        if self.random.random() < 0.5:
            self._work.append(self.run.client(self._recreate()))

    async def _recreate(self) -> None:
        await asyncio.sleep(self.random.uniform(0, self.run.faults_s * 0.7))
        await insist(lambda: self._admin.delete_topics([SCRATCH]), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        await asyncio.sleep(self.random.choice([0, 1]))
        await self._create(SCRATCH)
        self.actions["topics created again"] += 1

    async def calm(self) -> None:
        await super().calm()
        self.clients.is_working = False

    async def stop(self) -> None:
        await within_time(self.run, "the clients' work", asyncio.wait(self._work))

    async def finish(self) -> None:
        await self._next_point()
        await until_none(self.world, self._undecided, "commits lack their markers", timeout_s=CATCH_UP_S)
        described = await within_time(self.run, "the status", insist(self._admin.describe_backup))
        if not 0 <= described.complete_age_ms <= 3_000:
            self.audit.fail("O13", f"after a complete point, the status is {described}")
        if self._retention_ms < HOUR_MS and self.random.random() < 0.3:
            self._steps, garbage = Counter(), self.audit.garbage()
            left = lambda: sorted(garbage & self.audit.garbage())[:3]  # noqa: E731
            await until_none(self.world, left, "O9: garbage is left", timeout_s=CATCH_UP_S)
            self.actions["runs that wait for the garbage"] += 1
            if self._step_s > 1 and max(self._steps.values(), default=0) > 2:
                self.audit.fail(
                    "O12", f"a node takes more steps than one for a round and one for a merge: {self._steps}"
                )

    async def _next_point(self) -> None:
        began, world = self.world.loop.now, self.world

        def is_written() -> bool:
            moment = self.moments.get(world.newest_image.backup.saved.complete_ms)
            return moment is not None and moment.at >= began

        if not await world.until(is_written, timeout_s=CATCH_UP_S):
            nodes = [each.node for each in world.nodes.values() if each.is_ready]
            problems = [each.parts.problems.get(rounds.PROBLEM) for each in nodes]
            self.audit.fail("O13", f"no complete point follows the faults: {problems}")
            raise StuckError("the backup does not go on")

    def _undecided(self) -> list[str]:
        coordinators = [each.node.parts.transactions for each in self.world.nodes.values() if each.is_ready]
        return [it.transactional_id for each in coordinators for shard in each for it in shard if it.state.is_decided]

    def _check_owner(self, point: PointId) -> None:
        if self._rival.has_won and point.time_ms in self._unowned:
            self.audit.fail("O10", f"point {point.number} is written, although the controller has met another owner")

    def violations(self) -> list[str]:
        if not self.run.history.healed:
            return super().violations()
        trusts_clocks = self.watch.trusts_clocks
        found = [
            f"O11: in {name.rpartition('/')[2]}, {fault}"
            for name, it in self.audit.points.items()
            for fault in checks.faults_of(
                it, self.truth, self.moments[it.point.id.time_ms], trusts_clocks=trusts_clocks
            )
        ]
        return super().violations() + found[:2]

    def tally(self) -> Tally:
        return Tally(self.clients.written, 0, self.clients.read)
