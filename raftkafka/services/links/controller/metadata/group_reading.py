"""Finds the selected groups of a source, and reads their offsets.

Invariant: a group that has had offsets is read until its coordinator says that it has none, even if no broker
lists it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from math import ceil
from typing import Final, NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import GroupOffsets, SourceCluster, SourceGroup
from raftkafka.services.links.controller.metadata.group_failures import (
    WITHOUT_GROUPS,
    WITHOUT_LIST,
    FailureJudge,
    Verdict,
    joined,
    offsets_stay,
    sentences,
)
from raftkafka.services.links.controller.selection import Selection
from raftkafka.services.links.source_cluster import Remote, is_unsupported

LOOKUPS_AT_ONCE: Final = 32
LOOKUPS_IN_A_ROW: Final = 4
"""Only more groups than this are looked up side by side."""

_OF_ALL_LOOKUPS: Final = (ErrorCode.NETWORK_EXCEPTION, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.UNSUPPORTED_VERSION)

_Groups = dict[str, SourceGroup]
_Read = dict[str, GroupOffsets | ApiError]
_Outcomes = dict[str, ApiError | None]


class Reading(NamedTuple):
    """The groups and offsets that were read from a source."""

    groups: dict[str, SourceGroup]
    offsets: dict[str, GroupOffsets]
    refusals: dict[str, ApiError]
    """Why the offsets of some groups are missing."""
    gaps: list[ApiError]
    """Why the list of groups may be incomplete."""
    verdict: Verdict = Verdict()
    """What the refusals and the gaps mean."""


class GroupReader:
    """Reads the groups of one link's source, and remembers them from one reading to the next."""

    def __init__(self, remote: Remote, selection: Selection) -> None:
        self.known: _Groups = {}
        """The groups that have had offsets."""
        self.hidden: dict[str, None] = {}
        """The groups that have had offsets, and that the link's user may no longer describe."""
        self.judges = {
            "ListGroups": FailureJudge(_list_is_incomplete, way_out=WITHOUT_LIST),
            "FindCoordinator": FailureJudge(offsets_stay),
            "OffsetFetch": FailureJudge(offsets_stay),
            "DescribeShareGroupOffsets": FailureJudge(offsets_stay),
        }
        self._remote = remote
        self._selection = selection
        self._now = asyncio.get_running_loop().time

    async def read(self, cluster: SourceCluster, stable_in: Collection[str]) -> Reading:
        """List the groups, locate those that no list places, and read the offsets. `stable_in` is as in `Groups.read`."""
        began = self._now()
        groups, doubtful, listings = await self._list(cluster)
        gaps = [each for each in listings.values() if each is not None]
        # While a group moves, two coordinators or none may list it.
        unlisted = {name: each._replace(has_members=False) for name, each in self.known.items() if name not in groups}
        # Without a list, only the patterns that are plain names can be tried.
        names = self._selection.named_groups if any(map(self._tries_names, gaps)) else []
        guessed = {name: SourceGroup(-1) for name in names if name not in groups and name not in unlisted}
        lookups = await self._locate(doubtful | unlisted | guessed, groups)

        found = await self._remote.source.committed(groups, stable_in=stable_in)
        # Only a list tells the kind of a group. OffsetFetch does not find a share group.
        shares = {name: groups[name]._replace(kind="share") for name in guessed if _is_absent(found.get(name))}
        groups |= shares
        found |= await self._remote.source.committed(shares, stable_in=stable_in)
        lost = {name: each for name, each in unlisted.items() if _lacks_lookups(lookups[name])}
        if lost:
            found |= await self._ask_everywhere(cluster, lost, groups, stable_in)
        unlocated = {name: each for name, each in lookups.items() if each is None or name not in found}
        twice = ApiError(ErrorCode.NOT_COORDINATOR, "several brokers of the source list it")
        unlocated |= {name: twice for name in doubtful if _lacks_lookups(lookups[name])}

        def conclude() -> Reading:
            refusals = {name: each for name, each in unlocated.items() if each is not None}
            reading = Reading(groups=groups, offsets={}, refusals=refusals, gaps=gaps)
            by_request: dict[str, dict[str, object]] = {each: {} for each in self.judges}
            spared = {name: str(each) for name, each in listings.items() if each and self.is_spared(each)}
            by_request["ListGroups"].update({name: each for name, each in listings.items() if name not in spared})
            by_request["FindCoordinator"].update(unlocated)
            for name, offsets in sliced(found.items()):
                request = "DescribeShareGroupOffsets" if groups[name].kind == "share" else "OffsetFetch"
                by_request[request][name] = None if _is_absent(offsets) else offsets
                self._note(reading, name, offsets, is_listed=name not in guessed)
            for name, error in sliced(reading.refusals.items()):
                # It may have been deleted together with its ACLs.
                if error.code is ErrorCode.GROUP_AUTHORIZATION_FAILED and name in unlisted:
                    self.known.pop(name, None)
                    self.hidden[name] = None
            verdicts = [self.judges[key].judge(each, began=began, now=self._now()) for key, each in by_request.items()]
            self.hidden = {name: None for name in sliced(self.hidden) if self._selection.has_group(name)}
            others = Verdict(
                notes=sentences(_list_is_incomplete, spared),
                waits=tuple([f"{each}; {WITHOUT_GROUPS}" for each in self.hidden_notes]),
            )
            return reading._replace(verdict=joined(*verdicts, others))

        return await in_slices(conclude)

    @property
    def hidden_notes(self) -> tuple[str, ...]:
        cause = "the link's user may no longer describe it at the source"
        return sentences(offsets_stay, dict.fromkeys(self.hidden, cause))

    def is_spared(self, gap: ApiError) -> bool:
        """Whether the link does without this list, because it names all its groups and asks for each of them."""
        return self._selection.names_all_groups and self._tries_names(gap)

    def _tries_names(self, gap: ApiError) -> bool:
        """A lookup can create the source's offsets topic, so a list that is about to come is waited for instead."""
        if gap.code is ErrorCode.NETWORK_EXCEPTION:
            return self._selection.names_all_groups
        return not gap.code.retriable

    async def _list(self, cluster: SourceCluster) -> tuple[_Groups, _Groups, _Outcomes]:
        """The selected groups, those that several brokers list, and the outcome at each broker."""
        groups: _Groups = {}
        doubtful: _Groups = {}
        outcomes: _Outcomes = {}

        def note(listed: Mapping[str, SourceGroup]) -> None:
            for name, group in sliced(listed.items()):
                if name in groups:
                    doubtful[name] = group
                elif name in self.known or self._selection.has_group(name):
                    groups[name] = group

        async def list_at(node_id: int) -> None:
            try:
                await in_slices(note, await self._remote.source.groups(node_id))
                outcomes[str(node_id)] = None
            except ApiError as error:
                outcomes[str(node_id)] = error

        await asyncio.gather(*map(list_at, cluster.brokers))
        if not has_all_coordinators(cluster):
            text = f"a partition of {OFFSETS_TOPIC} has no leader at the source"
            outcomes[OFFSETS_TOPIC] = ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text)
        return groups, doubtful, outcomes

    async def _locate(self, wanted: _Groups, groups: _Groups) -> _Outcomes:
        """Put these into `groups` with their coordinators. Those that cannot be located are taken out."""
        outcomes: _Outcomes = {}
        waiting = iter(wanted.items())
        silence: ApiError | None = None

        async def look_up() -> None:
            nonlocal silence
            for name, group in waiting:
                outcomes[name] = silence
                if silence is None:
                    try:
                        groups[name] = group._replace(coordinator=await self._remote.source.coordinator(name))
                        runner.progressed()
                        continue
                    except ApiError as error:
                        outcomes[name] = error
                        if error.code in _OF_ALL_LOOKUPS:
                            silence = error  # No broker answers, so the other groups would only wait as long.
                groups.pop(name, None)

        at_once = min(LOOKUPS_AT_ONCE, ceil(len(wanted) / LOOKUPS_IN_A_ROW))
        await asyncio.gather(*[look_up() for _ in range(at_once)])
        return outcomes

    async def _ask_everywhere(
        self, cluster: SourceCluster, lost: _Groups, groups: _Groups, stable_in: Collection[str]
    ) -> _Read:
        """Without FindCoordinator, a coordinator shows itself by its answer."""
        found: _Read = {}
        for node_id in cluster.brokers:
            asked = {name: each._replace(coordinator=node_id) for name, each in lost.items()}
            groups |= asked
            found |= await self._remote.source.committed(asked, stable_in=stable_in)
            lost = {name: each for name, each in lost.items() if _is_passing(found[name])}
        return found

    def _note(self, reading: Reading, name: str, offsets: GroupOffsets | ApiError, *, is_listed: bool) -> None:
        """Enter the answer about one group into `reading`, and remember whether the group has offsets."""
        if isinstance(offsets, ApiError) and not _is_absent(offsets):
            reading.refusals[name] = offsets
            return
        self.hidden.pop(name, None)
        if isinstance(offsets, ApiError) or not offsets:
            self.known.pop(name, None)
            if not is_listed:
                del reading.groups[name]
        else:
            self.known[name] = reading.groups[name]
            reading.offsets[name] = offsets


def has_all_coordinators(cluster: SourceCluster) -> bool:
    """No broker lists a group whose coordinator is away. This shows only in metadata that has the offsets topic."""
    topic = cluster.topics.get(OFFSETS_TOPIC)
    return topic is None or all(each.node_id in cluster.brokers for each in topic.leaders)


def _lacks_lookups(outcome: ApiError | None) -> bool:
    """Whether the source does not offer FindCoordinator."""
    return outcome is not None and is_unsupported(outcome)


def _is_absent(answer: GroupOffsets | ApiError | None) -> bool:
    return isinstance(answer, ApiError) and answer.code is ErrorCode.GROUP_ID_NOT_FOUND


def _is_passing(answer: GroupOffsets | ApiError) -> bool:
    return isinstance(answer, ApiError) and answer.code.retriable


def _list_is_incomplete(_: Collection[str]) -> str:
    return "the source does not list all its groups, so offsets follow only for those that were listed or that the link names in full"
