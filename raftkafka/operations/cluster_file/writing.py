"""Writes a cluster file. Pure.

Invariant: equal contents give equal text, and every YAML reader takes each name for text.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

import yaml

from raftkafka.model.api.quotas import QuotaSubject
from raftkafka.model.rights import (
    ANY_NAME,
    ANYWHERE,
    AclBinding,
    AclOperation,
    AclPermission,
    AclResourceType,
    PatternType,
)
from raftkafka.model.topics import SUBJECT_PREFIX
from raftkafka.operations.cluster_file.contents import QUOTA_ENTITIES, VERSION, Contents, Quota, Topic, User, word_of
from raftkafka.operations.cluster_file.scope import WHOLE_CLUSTER, Prefixes, Scope

_HEAD: Final = "# A raftkafka cluster. `rk apply FILE --dry-run` shows how a cluster differs from this file.\n"
_TAIL: Final = f"# This line stays last, so that a file that is cut off is refused.\nversion: {VERSION}\n"
_WORD: Final = re.compile(r"(?!(?i:y|n|yes|no|on|off|true|false|null)$)[A-Za-z_][A-Za-z0-9_.:=/@,-]*")
"""Text that no version of YAML takes for a number, a date, a boolean or null."""
_VALUE: Final = re.compile(r"true|false|-?(0|[1-9][0-9]*)(\.[0-9]*[1-9])?")
_NO_FOLDING: Final = 1 << 30


class _Bare(str):
    """A number or a boolean, which needs no quotes."""

    __slots__ = ()


class _Indenting(yaml.BaseDumper):
    """Indents a list below its key, as people do."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)


def write(contents: Contents) -> str:
    sections: dict[str, object] = {}
    if contents.scope != WHOLE_CLUSTER:
        sections["scope"] = _scope(contents.scope)
    if contents.topics is not None:
        sections["topics"] = {name: _topic(each) for name, each in sorted(contents.topics.items())}
    if contents.groups is not None:
        groups = sorted(contents.groups.items())
        sections["groups"] = {name: {"configs": _configs(each.configs)} for name, each in groups}
    if contents.users is not None:
        sections["users"] = {name: _user(each) for name, each in sorted(contents.users.items())}
    if contents.acls is not None:
        sections["acls"] = _acls(contents.acls)
    if contents.quotas is not None:
        quotas = contents.quotas
        sections["quotas"] = [_quota(each, quotas[each]) for each in sorted(quotas, key=_order_of_quota)]
    return "\n".join([_HEAD, *[_yaml({name: section}) for name, section in sections.items()], _TAIL])


def number_text(value: float) -> str:
    return str(int(value)) if value == int(value) else repr(value)


def _scope(scope: Scope) -> dict[str, object]:
    lists = {"prefixes": scope.prefixes, "except": scope.excepted}
    return {key: _prefixes(each) for key, each in lists.items() if any(each.values())}


def _prefixes(prefixes: Prefixes) -> object:
    first, *others = prefixes.values()
    if all(each == first for each in others):
        return first
    return {section: each for section, each in prefixes.items() if each}


def _topic(topic: Topic) -> dict[str, object]:
    numbers = {"partitions": topic.partitions, "replication-factor": topic.replication_factor}
    fields: dict[str, object] = {key: _Bare(value) for key, value in numbers.items() if value is not None}
    if topic.configs:
        fields["configs"] = _configs(topic.configs)
    return fields


def _configs(configs: Mapping[str, str]) -> dict[str, str]:
    return {name: _Bare(value) if _VALUE.fullmatch(value) else value for name, value in sorted(configs.items())}


def _user(user: User) -> dict[str, object]:
    return {"mechanisms": {each.sasl_name: _Bare(count) for each, count in sorted(user.mechanisms.items())}}


def _acls(acls: Iterable[AclBinding]) -> list[dict[str, object]]:
    """One entry has all operations that differ in nothing else."""
    operations: dict[tuple[str, int, str, int, str, int], list[str]] = defaultdict(list)
    for acl in acls:
        key = acl.principal, acl.resource_type, acl.resource_name, acl.pattern_type, acl.host, acl.permission_type
        operations[key].append(word_of(AclOperation(acl.operation)))
    return [
        {
            "principal": principal,
            AclPermission(permission).name.lower(): tuple(sorted(words)),
            **_resource(AclResourceType(kind), name, is_prefixed=pattern == PatternType.PREFIXED),
            **({} if host == ANYWHERE else {"host": host}),
        }
        for (principal, kind, name, pattern, host, permission), words in sorted(operations.items())
    ]


def _resource(kind: AclResourceType, name: str, *, is_prefixed: bool) -> dict[str, str]:
    word = word_of(kind)
    if kind is AclResourceType.TOPIC and name.startswith(SUBJECT_PREFIX):
        subject = name.removeprefix(SUBJECT_PREFIX)
        if is_prefixed and not subject:
            return {"subject": ANY_NAME}
        if subject not in ("", ANY_NAME):
            word, name = "subject", subject
    return {word: name, "prefixed": _Bare("true")} if is_prefixed else {word: name}


def _order_of_quota(subject: QuotaSubject) -> list[tuple[int, str]]:
    return sorted([(QUOTA_ENTITIES.index(part.entity_type), part.entity_name or "") for part in subject])


def _quota(subject: QuotaSubject, quota: Quota) -> dict[str, str]:
    fields: dict[str, str] = {}
    for kind, name in _order_of_quota(subject):
        fields |= {QUOTA_ENTITIES[kind]: name} if name else {f"default-{QUOTA_ENTITIES[kind]}": _Bare("true")}
    return fields | {key: _Bare(number_text(value)) for key, value in sorted(quota.values.items())}


def _yaml(value: object) -> str:
    begin = yaml.StreamStartEvent(), yaml.DocumentStartEvent()
    end = yaml.DocumentEndEvent(), yaml.StreamEndEvent()
    return str(yaml.emit([*begin, *_events(value), *end], Dumper=_Indenting, allow_unicode=True, width=_NO_FOLDING))


def _events(value: Any) -> Iterator[yaml.Event]:
    """A tuple is a list on one line."""
    if isinstance(value, str):
        is_plain = isinstance(value, _Bare) or _WORD.fullmatch(value)
        yield yaml.ScalarEvent(None, None, (True, True), str(value), style=None if is_plain else '"')
    elif isinstance(value, dict):
        yield yaml.MappingStartEvent(None, None, True)
        for pair in value.items():
            for each in pair:
                yield from _events(each)
        yield yaml.MappingEndEvent()
    else:
        yield yaml.SequenceStartEvent(None, None, True, flow_style=isinstance(value, tuple))
        for each in value:
            yield from _events(each)
        yield yaml.SequenceEndEvent()
