"""What the controller did to replicas and voters during a run, and the state of the disks at those moments."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from tests.simulation.history import ClientPartition

Voters = Mapping[int, bytes]
"""The id of each voter's Raft directory, which is empty until the first controller has recorded it."""


class Elected(NamedTuple):
    """A node became the Raft leader."""

    at: float
    node_id: int
    term: int


class Proposed(NamedTuple):
    """A node proposed a move, a goal or a voter set, `cut_off_s` after it could last have reached a majority.
    `slack_s` is what it added to its timeouts, because nodes had been slow."""

    at: float
    node_id: int
    what: str
    cut_off_s: float
    slack_s: float = 0.0


class Effective(NamedTuple):
    """The first node applied an entry. `holders` have it on the disk with which they vote, and `voter_sets` are the
    sets that may have committed it: the one in force at its index, and those that were appended later."""

    at: float
    index: int
    holders: frozenset[int]
    voter_sets: tuple[frozenset[int], ...]


class Placement(NamedTuple):
    """The replicas of a partition. During a move, `adding` are new and `removing` are not in the target."""

    replicas: tuple[int, ...]
    adding: tuple[int, ...] = ()
    removing: tuple[int, ...] = ()

    @property
    def origin(self) -> frozenset[int]:
        return frozenset(self.replicas) - frozenset(self.adding)

    @property
    def target(self) -> frozenset[int]:
        return frozenset(self.replicas) - frozenset(self.removing)


class Moved(NamedTuple):
    """An entry changed the replicas of a partition. `complete` are the nodes whose disks had every acknowledged record
    then. `absent_s` says how long each fenced broker had been fenced, and `leaving` were being drained or removed."""

    at: float
    partition: ClientPartition
    before: Placement
    after: Placement
    by_operator: bool
    complete: frozenset[int]
    absent_s: Mapping[int, float]
    leaving: frozenset[int]


class Orphaned(NamedTuple):
    """The metadata had a replica on a broker that was not registered."""

    at: float
    partition: ClientPartition
    node_id: int


class VotersChanged(NamedTuple):
    """A leader appended a voter set. `disks` are the Raft directories that the nodes had then, and `dismissed` the
    nodes that the operator had asked to remove or unregister."""

    at: float
    before: Voters
    after: Voters
    disks: Voters
    dismissed: frozenset[int]


@dataclass(kw_only=True)
class UpkeepHistory:
    """`first_voters` are those of the settings. `actions` counts what really happened, for the report."""

    absence_s: float
    first_voters: frozenset[int]
    elected: list[Elected] = field(default_factory=list)
    proposed: list[Proposed] = field(default_factory=list)
    effective: list[Effective] = field(default_factory=list)
    moved: list[Moved] = field(default_factory=list)
    orphaned: list[Orphaned] = field(default_factory=list)
    voters_changed: list[VotersChanged] = field(default_factory=list)
    unfinished: list[str] = field(default_factory=list)
    """What the controller should have done after the faults, and did not."""
    actions: Counter[str] = field(default_factory=Counter)
