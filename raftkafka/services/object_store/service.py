"""Joins what tiering and the backup share of the object store, and runs its probe, claim and garbage collection.

The *probe* tries each kind of request until one attempt succeeds. The *claim* is the cluster's proof that no copy of
it uses the same objects: the controller keeps renewing it, and collects garbage only while it holds.
Nothing is deleted before a probe has succeeded, because a claim proves nothing in a store that cannot fence (O10).
Invariant (O7): each loop waits only for its own work, so a slow store holds up neither the disks nor the other loops.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Final

from raftkafka.broker.controller.service import Decided, Routes, Service
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, Symptom, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.decide import Decision, tiers
from raftkafka.metadata.image import Image
from raftkafka.model.api.tiers import AlterTiers
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError
from raftkafka.model.takeover import Standing
from raftkafka.ports.object_store import ObjectStore, StoreError
from raftkafka.services.object_store.garbage_collection import GarbageCollector
from raftkafka.services.object_store.local_starts import local_starts
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.ownership import UNCONFIRMED, Home, Owner
from raftkafka.services.object_store.takeover import TakeoverRefusedError, propose, take_over
from raftkafka.services.object_store.takeover_orders import TakeoverOrders
from raftkafka.settings.values import LogSettings

RETRY_S: Final = 2.0
"""The shortest pause between two probes, or two renewals of the claim."""
BUCKET_WRITE_GAP_S: Final = 1.0
"""Google's store and R2 take one write a second to a name. A directory has no such limit."""
COLLECTIONS_PER_GRACE: Final = 8
COLLECTION_PAUSE_MAX_S: Final = 600.0
"""Garbage collection runs several times within `object.store.delete.delay.ms`, and at least this often."""
ENTRIES_MIN: Final = 100
ROWS_PER_ENTRY: Final = 4
"""Raft takes a snapshot after `ENTRIES_MIN` changes of the metadata, plus one for every so many rows that it has."""


class StoreService(Service):
    """This node's object store. Every node reads and writes `objects`; only the controller claims them and deletes any."""

    def __init__(
        self,
        services: Services,
        store: ObjectStore,
        *,
        log: Callable[[], LogSettings],
        random: Random,
        place: Callable[[], str] = str,
        may_be_live_copy: bool = False,
        home: Home | None = None,
    ) -> None:
        """`place` tells this node from its copies, as `token_watch.py` describes.

        `may_be_live_copy` means that the node's files may have been copied from a node that still runs.
        """
        settings = services.settings.object_store
        metadata = services.store
        self.objects = Objects(
            store, cache_bytes=settings.cache_bytes, prefix=lambda: metadata.image.claim.prefix, settings=log
        )
        is_bucket = bool(settings.url) and not settings.url.startswith("file:")
        write_gap_s = BUCKET_WRITE_GAP_S if is_bucket else 0.0
        self._interval_s = max(RETRY_S, settings.task_interval_ms / 1000)
        self.owner = Owner(
            store,
            metadata,
            services.controller.submit,
            random,
            write_gap_s=write_gap_s,
            takeover=settings.takeover,
            interval_s=self._interval_s,
            place=place,
            # With several voters, the token is usually another voter's. A copy of one of them is not elected.
            must_watch=lambda: may_be_live_copy and len(services.consensus.voters()) <= 1,
            home=home,
        )
        self.owner.advice.note(metadata.image.claim)
        self.orders = TakeoverOrders(self.owner, settings)
        self.garbage_collector = GarbageCollector(
            objects=self.objects,
            owner=self.owner,
            metadata=metadata,
            clock=services.clock,
            random=random,
            grace_ms=settings.delete_delay_ms,
        )
        self._controller = services.controller
        self._consensus = services.consensus
        self._metadata = metadata
        self._is_current = services.is_current
        self._local_starts = partial(local_starts, services)
        grace_s = settings.delete_delay_ms / 1000
        self._collection_pause_s = min(grace_s / COLLECTIONS_PER_GRACE, COLLECTION_PAUSE_MAX_S)
        self._tasks = background.Tasks()
        self._is_needed = settings.backup_enable
        """Whether the cluster uses the store. Without a backup, it claims nothing before its first tiered topic."""
        self._entries = 0
        """The changes of the image since this service last asked for a snapshot."""
        self._claim_is_due = asyncio.Event()
        self._claim_has_failed = False
        self._is_probed = False
        metadata.subscribe(self._on_change)

    def routes(self) -> Routes:
        """The controller's requests that this service decides."""
        return {AlterTiers: Decided(decide=self._decide_alter_tiers)}

    def start(self) -> None:
        """Start the loops. The node does not wait for the probe, because its local logs need no store."""
        if not self.owner.has_moved:
            self.owner.settle()
        self._tasks.start(TaskKind.TIER_PROBE, self._probe)
        self._tasks.start(TaskKind.TIER_CLAIM, self._keep_claim)
        self._tasks.start(TaskKind.TIER_SWEEP, self._keep_collecting)

    async def stop(self) -> None:
        """Stop the loops, and close the store."""
        await self._tasks.stop()
        await self.objects.stop()

    def _decide_alter_tiers(self, image: Image, request: AlterTiers) -> Decision:
        return tiers.decide_alter_tiers(image, request, why_not_owner=self.owner.why_not())

    def _on_change(self, image: Image, changes: Changes) -> None:
        """Have the claim renewed at once when the store is first needed, and when the controller or the order changes."""
        self.owner.advice.note(image.claim)
        # Another controller has registered this node. If that one is a copy too, it gives up the token at its election.
        if self._is_current() and not (self._consensus.is_leader and image.claim.prefix):
            self.owner.settle()
        if changes.broker_configs and self.orders.note(image):
            self._claim_is_due.set()
        if not self._is_needed:
            self._is_needed = bool(image.claim.prefix) or _has_new_tiered_topic(image, changes)
            if self._is_needed:
                self._claim_is_due.set()
        elif changes.controller:
            self._claim_is_due.set()
        if self._is_needed:
            self._shorten_journal(image)

    def _shorten_journal(self, image: Image) -> None:
        """Every upload adds an entry to Raft's journal, which a start applies again. A larger image waits for more of them."""
        rows = image.topic_index().partition_count + len(image.acls) + len(image.znodes.nodes)
        self._entries += 1
        if self._entries >= ENTRIES_MIN + rows // ROWS_PER_ENTRY:
            self._entries = 0
            self._consensus.request_snapshot()

    async def _probe(self) -> None:
        steady = Backoff(first_s=self._interval_s, max_s=self._interval_s)
        await runner.retry(self.objects.store.probe, on=(StoreError,), backoff=steady, grace_s=0.0)
        self._is_probed = True

    async def _keep_claim(self) -> None:
        await runner.repeat(
            self._claim, every_s=self._claim_pause_s, on=(StoreError,), grace_s=0.0, wake=self._claim_is_due
        )

    async def _claim(self) -> None:
        """As the controller, renew the claim. If another cluster holds it, first carry out `object.store.takeover`."""
        self._claim_has_failed = False
        if not (self._is_needed and self._controller.active):
            # The next garbage collection may be minutes away, and would only then end its own problems.
            node_problems().forget(ProblemKey(TaskKind.TIER_SWEEP))
            node_problems().forget(ProblemKey(TaskKind.TIER_SWEEP, symptom=Symptom.EXCEPTION))
            return
        self._claim_has_failed = True
        try:
            if self.orders.is_due():
                await self._take_over(self.orders.current)
            await self._renew()
            await self.orders.finish()
        except TakeoverRefusedError:
            self._claim_has_failed = False  # Each attempt reads all indexes, so it is not repeated early.
            raise
        except ApiError:
            _leave_problem_as_it_is()
            return
        self._claim_has_failed = False

    async def _take_over(self, order: str) -> None:
        try:
            await take_over(self.objects, self.owner, self._metadata.image, order, self._local_starts)
        except TakeoverRefusedError as refusal:
            raise self._with_standing(refusal, refused=order) from None

    async def _renew(self) -> None:
        mismatches = self.owner.mismatches
        try:
            await self.owner.renew()
        except StoreError as error:
            if self.owner.mismatches == mismatches:
                raise
            try:
                await propose(self.objects, self.owner, self._metadata.image, self._local_starts)
            except TakeoverRefusedError as proposal:
                raise self._with_standing(proposal) from None
            raise self._with_standing(error) from None

    def _with_standing(self, error: StoreError, *, refused: str = "") -> StoreError:
        """The same error, with the facts that `rk cluster take-over-store` reads."""
        watch = self.owner.watch
        token = watch.token or ""
        is_running = watch.is_running and not self.owner.advice.is_own(token)
        return type(error)(Standing(token, is_running, refused).after(str(error)))

    def _claim_pause_s(self) -> float:
        """Uploads wait for a first claim and for a takeover, so these are retried soon."""
        if self._claim_has_failed and (self.orders.current or self.owner.why_not() == UNCONFIRMED):
            return RETRY_S
        if self.orders.is_pending and self.owner.why_not() is None:
            return RETRY_S  # The order waits for the backup, and a command for the order.
        return self._interval_s

    async def _keep_collecting(self) -> None:
        await runner.pause(self._collection_pause_s)
        await runner.repeat(self._collect, every_s=self._collection_pause_s, on=(StoreError,), grace_s=0.0)

    async def _collect(self) -> None:
        if not self._may_collect():
            return
        try:
            await self.garbage_collector.run(self._may_collect)
        except ApiError:
            _leave_problem_as_it_is()

    def _may_collect(self) -> bool:
        return self._is_probed and self._controller.active and self.owner.why_not() is None


def _has_new_tiered_topic(image: Image, changes: Changes) -> bool:
    """Whether one of the created or reconfigured topics is tiered."""
    for topic_id in (*changes.topics_created, *changes.configs):
        topic = image.topics.get(topic_id)
        if topic is not None and is_tiered(topic.configs):
            return True
    return False


def _leave_problem_as_it_is() -> None:
    """End a round that the controller has refused, because it has changed or Raft has no majority.

    That is no failure of the store. Nor does it show that an earlier failure is over.
    """
    job = runner.current_job()
    if job is not None and job.key in job.noted:
        runner.attach(job, job.key)
