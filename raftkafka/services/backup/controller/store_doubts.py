"""Keeps the rounds from building on objects that the store has lost, or may have lost.

Runs for one term of a controller. Invariant: after a takeover, no restore point is complete until the store has been
seen to have all that it refers to. The backup's own objects are replaced by the same round. A remote log stays *in doubt*
until its leader has uploaded the lost records again, the objects are back, or the records are deleted.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.partitions.follower_copies import FollowerCopy
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.image import Image
from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.model.errors import ApiError
from raftkafka.model.escaping import shell_command
from raftkafka.model.ids import NO_OFFSET, Offset, TopicIdPartition
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.services.backup.controller.leader_requests import partition_name
from raftkafka.services.backup.controller.loss_search import Listing
from raftkafka.services.backup.controller.object_check import needed_by
from raftkafka.services.backup.controller.point_chain import PointChain
from raftkafka.services.backup.controller.trail_edits import before_damage
from raftkafka.services.backup.controller.upload import ask_for_repair
from raftkafka.services.object_store.local_starts import local_starts
from raftkafka.services.object_store.service import StoreService
from raftkafka.services.object_store.store_contents import StoreContents
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Trails
from raftkafka.storage.backup.trail import Trail
from raftkafka.storage.tier.formats import Entry
from raftkafka.storage.tier.names import MANIFEST

AGAIN_S: Final = 30.0
"""The gaps of an unchanged remote log are searched again after this long, because the operator may put objects back."""
NAMED_MAX: Final = 10
DOUBTED_MS: Final = 1
"""A restore point gives a trail in doubt this `since_ms`, so that the next controller inherits the doubt. An earlier time is
always true there, and only matters to compacted logs, which are never tiered."""
_NOT_ASKED: Final = FollowerCopy(start=NO_OFFSET, remedy="the leader has not said yet what its followers have")


def is_doubted(trail: Trail) -> bool:
    """Whether the store may have lacked parts of this remote log when its restore point was written."""
    return bool(trail.head.manifest) and trail.since_ms == DOUBTED_MS


class _Doubt(NamedTuple):
    """What the last search has found in one remote log. The defaults stand for a log that was not searched yet."""

    head: Head = NO_HEAD
    searched_at: float = float("-inf")
    gaps: Sequence[Entry] = ()
    local_start: Offset | None = None
    """The first offset on the leader's disk, or None if that is unknown."""
    follower: FollowerCopy | None = _NOT_ASKED
    """None if the partition has no followers."""

    def better_remedy(self) -> str | None:
        """What to do instead of giving up the lost records, unless no follower has any of them."""
        if self.follower is None or self.follower.start >= self.lost_for_good().stop:
            return None
        return self.follower.remedy

    def lost_for_good(self) -> range:
        """From the first to the last offset that both the store and the leader's disk lack. Empty if that is unknown."""
        if self.local_start is None:
            return range(0)
        ends = [min(each.end, self.local_start) for each in self.gaps if each.start < self.local_start]
        return range(max(self.gaps[0].start, self.head.start), max(ends, default=0))


class StoreDoubts:
    """The doubts of one controller's rounds. The methods raise StoreError or ApiError."""

    def __init__(
        self, context: ControllerContext, services: Services, object_store: StoreService, chain: PointChain
    ) -> None:
        self._context = context
        self._services = services
        self._objects = object_store.objects
        self._owner = object_store.owner
        self._chain = chain
        self._now = asyncio.get_running_loop().time
        self._damaged: set[str] = set()
        """The names of the objects that the next round must do without."""
        self._remote_logs: dict[TopicIdPartition, _Doubt] = {}
        self._orders = object_store.orders
        self._checked_after: int | None = None
        """The owner's count of mismatches at the last check of everything."""
        self._newest_at_check: names.PointId | None = None
        self._epoch_at_check: int | None = None
        self._orders.is_backup_checked = self._is_check_recorded

    def inherit(self, trails: Trails) -> None:
        """Take over the doubts of the last restore point. May pause."""
        for key, trail in sliced(trails.items()):
            if is_doubted(trail):
                self._remote_logs[key] = _Doubt()

    def replace_damaged(self, prefix: str, damaged: Collection[str]) -> None:
        """Let the next round upload again what these objects held. It also does without the current ledger."""
        newest = self._chain.newest
        if newest is not None:
            self._damaged.update(damaged)
            self._damaged.update(names.name_of(prefix, part) for part in newest.ledger.parts)

    async def without_losses(self, trails: Trails) -> Trails:
        """The trails that a round may continue."""
        if self._is_check_due():
            await self._doubt_everything(trails)
        return await in_slices(self._without_damage, trails)

    async def why_incomplete(self, image: Image, trails: Trails) -> str | None:
        """Search the remote logs that are in doubt, and have their leaders repair them. None if nothing is lacking."""
        for key in list(self._remote_logs):
            await self._search(key, image, trails)
        if self._remote_logs:
            await self._ask_leaders(image)
            return await in_slices(_cause_of, image, self._remote_logs)
        if self._is_check_due():
            return "the object store has changed during the round, so the next one checks its objects"
        return None

    def awaits_repairs(self) -> bool:
        """Whether remote logs have gaps, and the leaders may still fill them all. May pause."""
        doubts = list(self._remote_logs.values())
        return bool(doubts) and not any(each.lost_for_good() for each in sliced(doubts))

    def marked(self, trails: Trails) -> Trails:
        """The trails as a restore point has them. May pause."""
        result = dict(trails)
        for key in sliced(self._remote_logs.keys() & trails.keys()):
            result[key] = trails[key]._replace(since_ms=DOUBTED_MS)
        return result

    def _is_check_due(self) -> bool:
        """Each term begins with a check, because an earlier controller may have ended right after its takeover."""
        return self._orders.were_given and self._checked_after != self._owner.mismatches

    def _is_check_recorded(self) -> bool:
        """Whether a restore point has the doubts of the last check, so that the next controller need not repeat it."""
        is_current = self._epoch_at_check == self._context.store.image.controller_epoch
        has_checked = self._checked_after == self._owner.mismatches
        return is_current and has_checked and self._newest_id() != self._newest_at_check

    def _newest_id(self) -> names.PointId | None:
        newest = self._chain.newest
        return None if newest is None else newest.kept[-1]

    async def _doubt_everything(self, trails: Trails) -> None:
        await self._owner.confirm()  # Until then, the store may be exchanged again.
        mismatches = self._owner.mismatches
        prefix = self._objects.prefix()
        needed = await in_slices(needed_by, prefix, self._chain.ledger, trails)
        if needed:
            listing = Listing()
            await listing.add(self._objects.store, f"{prefix}/{names.BACKUP}")
            self._damaged |= await in_slices(lambda: {name for name in sliced(needed) if name not in listing})
            if self._damaged:
                self._chain.drop_ledger()
        self._remote_logs = await in_slices(_all_remote_logs, self._context.store.image)
        self._checked_after = mismatches
        self._newest_at_check = self._newest_id()
        self._epoch_at_check = self._context.store.image.controller_epoch

    def _without_damage(self, trails: Trails) -> Trails:
        """May pause."""
        damaged = {names.parse_object(name) for name in self._damaged}
        self._damaged = set()
        if not damaged:
            return trails
        if not damaged.isdisjoint(self._chain.ledger.parts):
            self._chain.drop_ledger()
        return {key: before_damage(trail, damaged) for key, trail in sliced(trails.items())}

    async def _search(self, key: TopicIdPartition, image: Image, trails: Trails) -> None:
        """Bring one doubt up to date, or end it."""
        doubt = self._remote_logs[key]
        state = image.partition(key)
        if state is None or not state.head.manifest:
            del self._remote_logs[key]
            return
        # A trail may have followed its remote log beyond the cut.
        trail = trails.get(key)
        head = trail.head if trail is not None and trail.head.generation > state.head.generation else state.head
        if head == doubt.head and self._now() < doubt.searched_at + AGAIN_S:
            return

        contents = StoreContents(self._objects, key)
        await contents.load()
        # Only the known gaps are searched again. A lost manifest hides all that lies before its end.
        start = max(head.start, doubt.gaps[0].start) if doubt.gaps else head.start
        end = doubt.gaps[-1].end if doubt.gaps else INT64_MAX
        gaps = await contents.gaps_of(replace(head, start=start), before=end)
        runner.progressed()
        if gaps:
            self._remote_logs[key] = _Doubt(head=head, searched_at=self._now(), gaps=gaps)
        else:
            del self._remote_logs[key]

    async def _ask_leaders(self, image: Image) -> None:
        """Learn what their disks have of the gaps, and have that uploaded again."""
        topics = {key: image.topics[key.topic_id].name for key in self._remote_logs}
        starts = await local_starts(self._services, sorted(set(topics.values())))
        for key, topic in topics.items():
            doubt = self._remote_logs[key]
            state = self._context.store.image.partition(key)
            # After a repair, the disk drops records that the store has again. They must not pass for lost.
            is_current = state is not None and state.head.generation == doubt.head.generation
            local_start = starts.get((topic, key.partition)) if is_current else None
            doubt = self._remote_logs[key] = doubt._replace(local_start=local_start)
            if local_start is None or local_start < doubt.gaps[-1].end or doubt.better_remedy() is not None:
                with suppress(ApiError):  # The next round asks again.
                    self._remote_logs[key] = doubt._replace(follower=await ask_for_repair(self._context, key))
                runner.progressed()


def _all_remote_logs(image: Image) -> dict[TopicIdPartition, _Doubt]:
    """May pause."""
    return {
        TopicIdPartition(topic.topic_id, state.index): _Doubt()
        for topic in sliced(image.topics.values())
        for state in sliced(topic.partitions)
        if state.head.manifest
    }


def _cause_of(image: Image, doubts: Mapping[TopicIdPartition, _Doubt]) -> str:
    """May pause."""
    lost = {key: offsets for key, doubt in sliced(doubts.items()) if (offsets := doubt.lost_for_good())}
    if not lost:
        named = some([partition_name(image, key) for key in sliced(doubts)], NAMED_MAX)
        return f"the object store lacks tiered records of {named}; their leaders are asked to upload them again"

    texts = [
        f"{partition_name(image, key)} between offsets {offsets.start} and {offsets.stop - 1}"
        for key, offsets in sliced(lost.items())
    ]
    cause = f"the object store and the leaders' disks lack records of {some(texts, NAMED_MAX)}; put the objects back if you can"
    key, offsets = next(iter(lost.items()))
    if (remedy := doubts[key].better_remedy()) is not None:
        return f"{cause}; {remedy}"

    topic = image.topics[key.topic_id].name
    saving = f"`{shell_command('rk backup restore', topic=topic, partial=True)} --as NEW_NAME`"
    gaps = (gap for each in sliced(lost) if each.topic_id == key.topic_id for gap in sliced(doubts[each].gaps))
    if any(each.is_page or each.name.endswith(MANIFEST) for each in gaps):
        # The new restore points have the same lost listing, but an older one may still reach its records. That one
        # lacks the later records of the other partitions, so neither restore replaces the other.
        saving += (
            ", and again under another name with `--at` and the newest intact restore point that `rk backup verify` names; "
            f"what neither has below offset {offsets.stop} is given up, even if the object store has it"
        )
    deletion = shell_command("rk topic delete-records", topic, partition=key.partition, before=offsets.stop)
    return (
        f"{cause}; otherwise first save the older records with {saving}; only then run `{deletion}`, which deletes all "
        "older records too; see the runbook object-store"
    )
