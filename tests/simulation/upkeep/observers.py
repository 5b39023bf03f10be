"""Records elections, proposals and committed entries without changing them, and compares the disks at those moments."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from typing import Any

from raftkafka.adapters.raft import voters as voter_codec
from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.library import COMMAND_REGULAR, COMMAND_VOTERS, Entry, SyncObj
from raftkafka.metadata.command_codec import decode
from raftkafka.metadata.commands import ForgetBroker, ReassignPartition, SetUpkeep
from raftkafka.metadata.image import Image, PartitionState
from tests.simulation.history import ClientPartition
from tests.simulation.observers import replaced_on
from tests.simulation.upkeep import disks
from tests.simulation.upkeep.cluster import Cluster
from tests.simulation.upkeep.history import (
    Effective,
    Elected,
    Moved,
    Orphaned,
    Placement,
    Proposed,
    Voters,
    VotersChanged,
)


class Observer:
    """`on_action` is called with the name of each action as it is counted, in the middle of a node's callback."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.history = cluster.upkeep
        self.on_action: Callable[[str], None] = lambda name: None
        self.on_commit: Callable[[Image, Image], None] = lambda before, after: None
        self.hosts = {node.host for node in cluster.nodes.values()}
        """Only the processes on these hosts are observed."""
        self._index = 0
        self._fenced_at: dict[int, float] = {}
        self._had_majority_at: dict[int, float] = {}

    @contextlib.contextmanager
    def observing(self) -> Iterator[None]:
        def electing(original: Any) -> Any:
            def set_state(core: RaftCore, state: int) -> None:
                original(core, state)
                if core.is_leader:
                    self._note_majorities()  # the majority may be gone again before the next look
                    self.history.elected.append(Elected(self.cluster.loop.now, core.own_id(), core.term))

            return set_state

        def proposing(original: Any) -> Any:
            def propose(consensus: RaftConsensus, command: bytes, *, timeout_s: float) -> Any:
                acts = [
                    each for each in decode(command) if isinstance(each, ReassignPartition | SetUpkeep | ForgetBroker)
                ]
                if acts and consensus.is_leader:
                    self._proposed(consensus.node_id, type(acts[0]).__name__)
                return original(consensus, command, timeout_s=timeout_s)

            return propose

        def appending(original: Any) -> Any:
            def append_own(core: RaftCore, command: bytes, outcome: Any) -> Any:
                self._voters_appended(core, _voters(command))
                return original(core, command, outcome)

            return append_own

        def applying(original: Any) -> Any:
            def apply(core: RaftCore, command: bytes) -> Any:
                index, node = core.applied_index + 1, self.cluster.nodes[core.own_id()].node
                if index <= self._index or node is None:
                    return original(core, command)
                self._index, before = index, node.image
                self._effective((command, index, core.term_at(index) or 0))
                result = original(core, command)
                if command[0] == COMMAND_REGULAR:
                    self._compare(before, node.image, command[1:])
                return result

            return apply

        with (
            replaced_on(self.hosts, SyncObj, "_SyncObj__setState", electing),
            replaced_on(self.hosts, RaftConsensus, "propose", proposing),
            replaced_on(self.hosts, RaftCore, "append_own", appending),
            replaced_on(self.hosts, RaftCore, "_SyncObj__doApplyCommand", applying),
        ):
            yield

    async def watch_majorities(self) -> None:
        while True:
            self._note_majorities()
            await asyncio.sleep(self.cluster.look_interval_s)

    def _note_majorities(self) -> None:
        """Note which nodes can reach a majority. A node that does not run cannot notice that it has lost one."""
        cluster = self.cluster
        running = {node.node_id for node in cluster.nodes.values() if node.is_up and not node.is_paused}
        able = [(cluster.can_vote(voters) & running, len(voters)) for _, voters in cluster.voter_sets]
        for node in cluster.nodes.values():
            heard = {each for each in running if (cluster.nodes[each].host, node.host) not in cluster.network.cut}
            if node.node_id not in running or any(2 * len(heard & votes) > count for votes, count in able):
                self._had_majority_at[node.node_id] = cluster.loop.now

    def _count(self, action: str, detail: object) -> None:
        self.cluster.note_action(action, detail)
        self.on_action(action)

    # Raft

    def _proposed(self, node_id: int, what: str) -> None:
        now, node = self.cluster.loop.now, self.cluster.nodes[node_id].node
        assert node is not None
        self._note_majorities()
        cut_off_s = now - self._had_majority_at.get(node_id, now)
        self.history.proposed.append(Proposed(now, node_id, what, cut_off_s, node.parts.consensus.slack_s()))

    def _voters_appended(self, core: RaftCore, after: Voters) -> None:
        cluster = self.cluster
        in_log = [_voters(command) for command, _, _ in core.log()[:] if command[0] == COMMAND_VOTERS]
        before = in_log[-1] if in_log else cluster.voter_sets[0][1]
        self._proposed(core.own_id(), f"the voters {sorted(after)}")
        self.history.voters_changed.append(
            VotersChanged(cluster.loop.now, before, after, cluster.directories(), frozenset(cluster.dismissed))
        )
        cluster.voter_sets.append((core.last_entry()[1] + 1, after))
        for node_id in before.keys() - after.keys():
            self._count("vote taken" if node_id in cluster.can_vote(before) else "vote of a lost disk taken", node_id)
        for node_id in after.keys() - before.keys():
            self._count("vote returned", node_id)

    def _effective(self, entry: Entry) -> None:
        cluster, (command, index, _) = self.cluster, entry
        in_force = (index, _voters(command)) if command[0] == COMMAND_VOTERS else cluster.voter_sets[0]
        cluster.voter_sets = [in_force, *[each for each in cluster.voter_sets if each[0] > index]]
        directories, holders = cluster.directories(), set()
        for _, voters in cluster.voter_sets:
            for node_id, directory in voters.items():
                # A disk may have acknowledged the entry just before it was lost.
                found = cluster.lost_directories.get(directory)
                if directory in (b"", directories[node_id]):
                    found = disks.raft_directory(cluster.nodes[node_id].disk)
                if disks.has_entry(found, entry):
                    holders.add(node_id)
        sets = tuple(frozenset(voters) for _, voters in cluster.voter_sets)
        self.history.effective.append(Effective(cluster.loop.now, index, frozenset(holders), sets))

    # Metadata

    def _compare(self, before: Image, after: Image, entry: bytes) -> None:
        self.on_commit(before, after)
        self._compare_brokers(before, after)
        self._compare_goals(before, after)
        asked = [each for each in decode(entry) if isinstance(each, ReassignPartition)]
        for topic_id, topic in after.topics.items():
            known = before.topics[topic_id].partitions if topic_id in before.topics else ()
            for new in topic.partitions[len(known) :]:
                idle = frozenset(after.brokers.keys() - (before.active() & after.active()))
                self.cluster.makeshift[topic.name, int(new.index)] = frozenset(new.replicas), idle
            for old, new in zip((*known, *topic.partitions[len(known) :]), topic.partitions, strict=True):
                partition = topic.name, int(new.index)
                for node_id in set(new.replicas) - after.brokers.keys():
                    self.history.orphaned.append(Orphaned(self.cluster.loop.now, partition, node_id))
                if _placement(old) != _placement(new):
                    targets = [
                        each.replicas for each in asked if (each.topic_id, each.partition) == (topic_id, new.index)
                    ]
                    leaving = before.upkeep.leaving | after.upkeep.leaving
                    absent = [
                        each for each in self._fenced_at if each in before.brokers and before.brokers[each].fenced
                    ]
                    self._moved(partition, _placement(old), _placement(new), targets, leaving, absent)

    def _moved(
        self,
        partition: ClientPartition,
        before: Placement,
        after: Placement,
        targets: list[Any],
        leaving: frozenset[int],
        absent: list[int],
    ) -> None:
        cluster, now = self.cluster, self.cluster.loop.now
        by_operator = any((partition, each) in cluster.wishes for each in targets)
        values = [each.value for each in cluster.history.acknowledged if each.partition == partition]
        complete = [each for each in before.replicas if disks.has_records(cluster.nodes[each].disk, partition, values)]
        absent_s = {each: now - self._fenced_at[each] for each in absent}
        self.history.moved.append(
            Moved(now, partition, before, after, by_operator, frozenset(complete), absent_s, leaving)
        )
        given_up = before.target - after.target
        if not targets:
            action = "move finished"
        elif by_operator:
            action, cluster.overruled_at = "move by hand", now
        elif before.adding or before.removing:
            action = "move withdrawn" if set(after.replicas) == before.origin else "move redirected"
        elif not given_up:
            action = "preferred leader changed"
        elif given_up & leaving:
            action = "move to drain"
        else:
            action = "move to repair" if given_up.intersection(absent) else "move to balance"
        self._count(action, f"{partition} from {tuple(before)} to {tuple(after)}")

    def _compare_brokers(self, before: Image, after: Image) -> None:
        cluster, now = self.cluster, self.cluster.loop.now
        self._fenced_at = {
            each: self._fenced_at.get(each, now) for each, broker in after.brokers.items() if broker.fenced
        }
        for node_id in after.brokers.keys() - before.brokers.keys():
            cluster.joined_at[node_id] = now
        for node_id in before.brokers.keys() - after.brokers.keys():
            cluster.unregistered.add((node_id, cluster.nodes[node_id].life))
            if node_id in before.upkeep.removing:
                cluster.removed.add(node_id)
            self._count("broker removed" if node_id in before.upkeep.removing else "broker unregistered", node_id)

    def _compare_goals(self, before: Image, after: Image) -> None:
        old, new = before.upkeep, after.upkeep
        if old != new:
            self.cluster.tell(f"== goals: {new}")
        if new.balancing and not old.balancing:
            self._count("balance begun", sorted(after.brokers))
        if old.balancing and not new.balancing:
            self.cluster.balanced |= dict.fromkeys(after.active().intersection(new.sharing), after)
        for node_id in set(new.draining) - set(old.draining):
            self._count("drain begun", node_id)
        for node_id in set(new.removing) - set(old.removing):
            self._count("removal begun", node_id)
        for node_id in (old.leaving - new.leaving) & after.brokers.keys():
            self._count("drain or removal cancelled", node_id)


def _placement(state: PartitionState) -> Placement:
    return Placement(state.replicas, state.adding, state.removing)


def _voters(command: bytes) -> Voters:
    return {each.node_id: each.directory_id for each in voter_codec.decode(command[1:])}
