"""Keeps the targets of a shard's consumer groups up to date.

Requests drive it. A small group is assigned within the request, so a member that joins gets its partitions in
the first response. A large one is assigned in the background, with gaps in which its changes gather.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.catalog import TopicCatalog
from raftkafka.coordinators.groups.parts import ShardParts
from raftkafka.coordinators.rules.groups.consumer import targets
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.targets import Problem
from raftkafka.coordinators.rules.groups.consumer.values import Matches
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.settings.values import ConsumerGroupSettings

_log = logging.getLogger("raftkafka.groups")

SMALL_SIZE: Final = 1_000
"""Members plus partitions."""
GAP_S_PER_SIZE: Final = 0.000_02
"""About ten times what the assignor takes."""


class Assigning:
    def __init__(self, parts: ShardParts) -> None:
        self._parts = parts
        self._catalog = parts.node.catalog

    def is_current(self, membership: ConsumerMembership, regex: str) -> bool:
        """Whether neither `matches` nor `refresh` has anything to do."""
        if regex and (
            regex not in membership.matches or membership.matches[regex].version != self._catalog.match_version
        ):
            return False
        has_target = membership.target_epoch.epoch == membership.generation
        return has_target and membership.topics_version == self._catalog.version

    def matches(self, known: Matches | None, regex: str, may_describe: Callable[[str], bool] | None) -> Matches:
        """The topics of a regex that the requesting user may see. May pause. Raises ApiError."""
        version = self._catalog.match_version
        if known is not None and known.version == version:
            return known
        topics = self._catalog.matching(regex, may_describe)
        return Matches(topics=topics, version=version, time_ms=self._parts.now().wall_ms)

    def refresh(self, group: Group, membership: ConsumerMembership, settings: ConsumerGroupSettings) -> None:
        """Notice changed topics, and compute the target if it is due. May pause."""
        if self.is_current(membership, "") or membership.is_planning or not membership.members:
            return
        membership.is_planning = True
        try:
            self._notice_topics(group, membership)
            if not self._is_due(membership, settings):
                return
            version = self._catalog.version
            problem = targets.problem_of(membership, self._catalog, settings.assignors)
        finally:
            membership.is_planning = False
        if problem.size <= SMALL_SIZE:
            self._solve(group, membership, problem, version)
        else:
            membership.is_planning = True
            in_slices(self._solve, group, membership, problem, version)

    def note_topics(self, membership: ConsumerMembership) -> None:
        """Keep the topics of an epoch that waits for its target. As in Kafka, a later change gets an epoch of its own."""
        if membership.target_epoch.epoch < membership.generation and membership.pending_topics is None:
            membership.pending_topics = TopicCatalog(self._catalog.image)

    def _notice_topics(self, group: Group, membership: ConsumerMembership) -> None:
        epoch, version, known_hash = membership.generation, self._catalog.version, membership.topics_hash
        if membership.target_epoch.epoch < epoch:
            if membership.pending_topics is None or membership.topics_version == version:
                return
            known_hash = targets.current_hash(membership, membership.pending_topics)
        differs = targets.current_hash(membership, self._catalog) != known_hash
        if membership.generation == epoch and not membership.is_dead:
            membership.topics_version = version
            if differs:
                membership.raise_epoch("a subscribed topic is new, larger or deleted", self._parts.now())
                self._parts.changed(group)

    def _is_due(self, membership: ConsumerMembership, settings: ConsumerGroupSettings) -> bool:
        if membership.target_epoch.epoch == membership.generation or membership.is_dead:
            return False
        planned_s, size = membership.planned
        gap_s = 0.0 if size <= SMALL_SIZE else size * GAP_S_PER_SIZE
        if settings.assignment_interval_ms is not None:
            gap_s = settings.assignment_interval_ms / 1000
        return self._parts.loop_time() >= planned_s + gap_s

    def _solve(self, group: Group, membership: ConsumerMembership, problem: Problem, version: int) -> None:
        membership.is_planning = True
        try:
            changed, topics_hash = problem.changed_targets(), targets.hash_of(problem.counts)
        finally:
            membership.is_planning = False
        if membership.is_dead or self._parts.closed:
            return
        now = self._parts.now()
        membership.set_targets(problem.epoch, changed, topics_hash, now)
        membership.topics_version = version
        if membership.members:
            membership.planned = now.loop_s, problem.size
        self._parts.changed(group)
        _log.info(
            "%s: epoch %d of %d members is assigned by %s",
            group.group_id,
            problem.epoch,
            len(problem.members),
            problem.assignor,
            extra={"group": group.group_id},
        )
