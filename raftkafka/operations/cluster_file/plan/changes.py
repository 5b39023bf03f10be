"""The changes that make a cluster match a file. Pure."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import field
from enum import Enum, IntEnum, auto
from typing import Any, Final, assert_never

from raftkafka.model.api.configs import ResourceType
from raftkafka.model.frozen import frozen, mutable
from raftkafka.operations.cluster_file.contents import Mistake
from raftkafka.operations.cluster_file.scope import WHOLE_CLUSTER, Item, Scope


class Step(IntEnum):
    """The kinds of change, in the order in which they are made.

    A run may stop after any of them. Until the rights are final, a request is allowed only if the old or the new ACLs
    allow it. New topics and passwords come after the rights, and the deletion of records comes last.
    """

    ADD_ACLS = auto()
    REMOVE_RIGHTS = auto()
    DELETE_USERS = auto()
    REMOVE_DENIALS = auto()
    QUOTAS = auto()
    CREATE_TOPICS = auto()
    GROW_TOPICS = auto()
    CONFIGS = auto()
    SET_USERS = auto()
    DELETE_TOPICS = auto()


ACL_STEPS: Final = (Step.ADD_ACLS, Step.REMOVE_RIGHTS, Step.REMOVE_DENIALS)


class Delay(IntEnum):
    """What a change takes from the operator. Its connection outlasts a password that it removes, but not its rights."""

    NONE = auto()
    OWN_LOGIN = auto()
    OWN_RIGHTS = auto()


class Guard(Enum):
    """The option that permits a change that can lose records or rights."""

    DELETION = "--allow-deletion"
    TOPIC_DELETION = "--allow-topic-deletion"
    SHORTER_RETENTION = "--allow-shorter-retention"
    REMOVED_DENIAL = "--allow-removed-denials"
    LOCKOUT = "--allow-lockout"


@frozen
class Change:
    """One row of a request. `text` begins with +, ~ or -, and `needs` has the reason for each option.

    `size` counts partitions or configs. A higher `delay` moves the change behind all steps of a lower one.
    """

    step: Step
    row: Any = field(repr=False)
    text: str
    details: tuple[str, ...] = ()
    line: int = 0
    needs: Mapping[Guard, str] = field(default_factory=dict)
    size: int = 1
    delay: Delay = Delay.NONE

    @property
    def item(self) -> tuple[str, Item]:
        """The section of the file, and the key in it."""
        step, row = self.step, self.row
        match step:
            case Step.ADD_ACLS | Step.REMOVE_RIGHTS | Step.REMOVE_DENIALS:
                return "acls", row
            case Step.DELETE_USERS | Step.SET_USERS:
                return "users", row.user
            case Step.QUOTAS:
                return "quotas", row.entity
            case Step.CREATE_TOPICS | Step.GROW_TOPICS:
                return "topics", row.name
            case Step.CONFIGS:
                resource, _ = row
                return "topics" if resource.type is ResourceType.TOPIC else "groups", resource.name
            case Step.DELETE_TOPICS:
                return "topics", row
            case _:
                assert_never(step)


@mutable
class Plan:
    """Collects what a comparison finds. With `keeps_unlisted`, what the file does not list stays.

    A plan that `only_compares` is never carried out, so it can have `conflicts`: differences that no change removes.
    """

    scope: Scope = WHOLE_CLUSTER
    keeps_unlisted: bool = False
    only_compares: bool = False
    changes: list[Change] = field(default_factory=list)
    mistakes: list[Mistake] = field(default_factory=list)
    conflicts: list[Mistake] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    kept: int = 0

    @property
    def has_drifted(self) -> bool:
        return bool(self.changes or self.conflicts)

    def refuse(self, line: int, text: str) -> None:
        self.mistakes.append(Mistake(line, text))

    def add_conflict(self, line: int, text: str) -> None:
        (self.conflicts if self.only_compares else self.mistakes).append(Mistake(line, text))

    def unlisted[ItemT: Item](self, section: str, existing: Iterable[ItemT], wanted: Container[ItemT]) -> list[ItemT]:
        """The items that the file could list, and does not."""
        return self.scope.among(section, [each for each in existing if each not in wanted])

    def add_deletion(self, change: Change) -> None:
        """Delete something that the file does not list."""
        if self.keeps_unlisted:
            self.kept += 1
        else:
            self.changes.append(change)

    def resulting[Key, Value](self, present: Mapping[Key, Value], listed: Mapping[Key, Value]) -> Mapping[Key, Value]:
        """The values that a listed topic, group, quota or user has after the run."""
        if not self.keeps_unlisted:
            return listed
        self.kept += len(present.keys() - listed.keys())
        return {**present, **listed}

    def check_limit(self, count: int, limit: int, what: str) -> None:
        """The brokers validate one request at a time, so they miss a limit that only several requests reach."""
        if count > limit:
            self.refuse(0, f"the cluster would have {count} {what} during the run, and takes at most {limit}")

    def in_order(self) -> list[Change]:
        return sorted(self.changes, key=lambda each: (each.delay, each.step))


def differing(before: Mapping[str, object], after: Mapping[str, object]) -> list[str]:
    """The keys that are added, changed or removed."""
    return sorted([key for key in {*before, *after} if before.get(key) != after.get(key)])


def details_of(before: Mapping[str, str], after: Mapping[str, str]) -> Iterator[str]:
    for key in differing(before, after):
        if key not in before:
            yield f"+ {key}: {after[key]}"
        elif key not in after:
            yield f"- {key}: {before[key]}"
        else:
            yield f"~ {key}: {before[key]} -> {after[key]}"
