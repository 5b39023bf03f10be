"""What a cluster file describes, whether it comes from a file or from a cluster. Pure.

`line` is the place in the file, or 0. Two values that differ only in their lines are equal.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import field, replace
from typing import Any, Final, NamedTuple

from raftkafka.metadata.links import follows
from raftkafka.model.api.quotas import CLIENT_ID, IP, USER, QuotaSubject
from raftkafka.model.api.scopes import SECTIONS
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType, ScramMechanism
from raftkafka.operations.cluster_file.scope import WHOLE_CLUSTER, Scope

VERSION: Final = "1"
QUOTA_ENTITIES: Final = (USER, CLIENT_ID, IP)


def word_of(member: AclOperation | AclResourceType) -> str:
    """The spelling of `rk acl`, such as `describe-configs`."""
    return member.name.lower().replace("_", "-")


def belongs_to_a_move(config: str, value: str) -> bool:
    """Whether this is a list of throttled replicas. It names brokers of one cluster, and `rk reassign` maintains it."""
    return not follows(config) and value != "*"


@frozen
class Topic:
    """A number that is None takes the brokers' default in a new topic, and stays as it is in an existing one."""

    partitions: int | None = None
    replication_factor: int | None = None
    configs: Mapping[str, str]
    line: int = field(default=0, compare=False)
    lines: Mapping[str, int] = field(default_factory=dict, compare=False)
    """The lines of its keys and configs."""


@frozen
class Group:
    configs: Mapping[str, str]
    line: int = field(default=0, compare=False)


@frozen
class User:
    """`mechanisms` has the iterations of each credential. If it is empty, an existing user keeps those that it has."""

    mechanisms: Mapping[ScramMechanism, int]
    password_file: str | None = None
    password_env: str | None = None
    line: int = field(default=0, compare=False)


@frozen
class Quota:
    values: Mapping[str, float]
    line: int = field(default=0, compare=False)


@frozen
class Contents:
    """A section that is None is not managed: `rk apply` leaves that part of the cluster alone. `acls` maps to lines."""

    topics: Mapping[str, Topic] | None = None
    groups: Mapping[str, Group] | None = None
    users: Mapping[str, User] | None = None
    acls: Mapping[AclBinding, int] | None = None
    quotas: Mapping[QuotaSubject, Quota] | None = None
    scope: Scope = WHOLE_CLUSTER

    def within(self, scope: Scope) -> Contents:
        """Only the items that this scope holds."""
        sections: dict[str, Any] = {
            section: {each: items[each] for each in scope.among(section, items)}
            for section in SECTIONS
            if (items := getattr(self, section)) is not None
        }
        return replace(self, scope=scope, **sections)


class Mistake(NamedTuple):
    """`line` is 0 if no line is at fault."""

    line: int
    text: str


class MistakesError(RaftKafkaError):
    """The file cannot be applied. `mistakes` are in the order of their lines."""

    def __init__(self, mistakes: Iterable[Mistake]) -> None:
        self.mistakes = sorted(set(mistakes))
        super().__init__("; ".join(f"line {line}: {text}" for line, text in self.mistakes))


class WrongFileError(MistakesError):
    """The file as a whole is no cluster file, or exceeds a limit."""

    def __init__(self, text: str) -> None:
        super().__init__([Mistake(0, text)])
