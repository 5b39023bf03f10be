"""Reads the users, ACLs and quotas of a cluster file. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

from yaml import Node

from raftkafka.metadata import ip_rates, quotas
from raftkafka.metadata.rights import NAME_CHARS_MAX, why_not_acl
from raftkafka.model.api.quotas import IP, QuotaEntityPart, QuotaSubject, subject_of
from raftkafka.model.quantities import plain_value
from raftkafka.model.rights import (
    ANY_NAME,
    ANYWHERE,
    CLUSTER_NAME,
    ITERATIONS_MAX,
    ITERATIONS_MIN,
    SCRAM_MECHANISMS,
    USER_PREFIX,
    AclBinding,
    AclOperation,
    AclPermission,
    AclResourceType,
    PatternType,
)
from raftkafka.model.topics import SUBJECT_PREFIX
from raftkafka.operations.cluster_file.contents import QUOTA_ENTITIES, Quota, User, word_of
from raftkafka.operations.cluster_file.nodes import Nodes, line_of, suggestion

_OPERATIONS: Final = {word_of(each): each for each in AclOperation if each > AclOperation.ANY}
_RESOURCES: Final = {
    **{word_of(each): each for each in AclResourceType if each > AclResourceType.ANY},
    "subject": AclResourceType.TOPIC,
}
_PERMISSIONS: Final = {"allow": AclPermission.ALLOW, "deny": AclPermission.DENY}
_QUOTAS: Final = (*quotas.KEYS, ip_rates.KEY)
_NUMBER: Final = re.compile(r"[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?")


def read_users(nodes: Nodes, section: Node) -> dict[str, User]:
    users = {}
    for name, (key, value) in nodes.pairs(section, "users").items():
        if not 0 < len(name) <= NAME_CHARS_MAX:
            nodes.refuse(key, f"the name of a user has 1 to {NAME_CHARS_MAX} characters")
        fields = nodes.fields(value, f"user {name}", ("password-file", "password-env", "mechanisms"))
        if "password-file" in fields and "password-env" in fields:
            nodes.refuse(key, "choose one of password-file and password-env")
        mechanisms = {}
        for word, (place, count) in nodes.pairs(fields.get("mechanisms"), "mechanisms").items():
            iterations = nodes.number(count, "the iterations", ITERATIONS_MIN, ITERATIONS_MAX)
            mechanism = SCRAM_MECHANISMS.get(word.upper())
            if mechanism is None:
                nodes.refuse(place, f"unknown mechanism {word!r}; expected {' or '.join(SCRAM_MECHANISMS)}")
            elif mechanism in mechanisms:
                nodes.refuse(place, f"{word} is given twice")
            elif iterations is not None:
                mechanisms[mechanism] = iterations
        users[name] = User(
            mechanisms=mechanisms,
            password_file=nodes.text(fields.get("password-file"), "password-file"),
            password_env=nodes.text(fields.get("password-env"), "password-env"),
            line=line_of(key),
        )
    return users


def read_acls(nodes: Nodes, section: Node) -> dict[AclBinding, int]:
    acls: dict[AclBinding, int] = {}
    for entry in nodes.entries(section, "acls"):
        for acl in _acls_of(nodes, entry):
            if why := why_not_acl(acl):
                nodes.refuse(entry, why)
            acls.setdefault(acl, line_of(entry))
    return acls


def _acls_of(nodes: Nodes, entry: Node) -> list[AclBinding]:
    before = len(nodes.mistakes)
    fields = nodes.fields(entry, "an ACL", ("principal", *_PERMISSIONS, *_RESOURCES, "prefixed", "host"))
    principal = nodes.text(fields.get("principal"), "principal")
    host = nodes.text(fields.get("host"), "host")
    is_prefixed = nodes.flag(fields.get("prefixed"), "prefixed")
    rights = list(_rights(nodes, fields))
    resources = [(word, nodes.text(fields[word], word) or "") for word in _RESOURCES if word in fields]
    if len(nodes.mistakes) > before:
        return []  # a misspelt key would be reported again as a missing one
    if principal is None:
        nodes.refuse(entry, f"an ACL needs a principal, such as {USER_PREFIX}alice")
    elif ":" not in principal:
        nodes.refuse(fields["principal"], f"a principal begins with its type: write {USER_PREFIX}{principal}")
    elif len(resources) != 1:
        nodes.refuse(entry, f"an ACL needs exactly one of {', '.join(_RESOURCES)}")
    elif not rights:
        nodes.refuse(entry, "an ACL needs allow or deny, with at least one operation")
    elif not resources[0][1]:
        nodes.refuse(entry, f"the name of the {resources[0][0]} is empty")
    else:
        word, name = resources[0]
        if word == "subject":
            is_prefixed, name = (True, SUBJECT_PREFIX) if name == ANY_NAME else (is_prefixed, SUBJECT_PREFIX + name)
        return [
            AclBinding(
                resource_type=_RESOURCES[word],
                resource_name=CLUSTER_NAME if (word, name.lower()) == ("cluster", "true") else name,
                pattern_type=PatternType.PREFIXED if is_prefixed else PatternType.LITERAL,
                principal=principal,
                host=ANYWHERE if host is None else host,
                operation=operation,
                permission_type=permission,
            )
            for permission, operation in rights
        ]
    return []


def _rights(nodes: Nodes, fields: Mapping[str, Node]) -> Iterator[tuple[AclPermission, AclOperation]]:
    """Kafka's tools write `DescribeConfigs` and `DESCRIBE_CONFIGS` for our `describe-configs`."""
    for key, permission in _PERMISSIONS.items():
        for node, word in nodes.texts(fields[key], key) if key in fields else ():
            letters = re.sub("[-_]", "", word.lower())
            found = next((each for name, each in _OPERATIONS.items() if name.replace("-", "") == letters), None)
            if found is not None:
                yield permission, found
            elif "," in word:
                nodes.refuse(node, f"several operations are a list: write [{word}]")
            else:
                nodes.refuse(node, f"unknown operation {word!r}{suggestion(word, _OPERATIONS)}")


def read_quotas(nodes: Nodes, section: Node) -> dict[QuotaSubject, Quota]:
    found: dict[QuotaSubject, Quota] = {}
    for entry in nodes.entries(section, "quotas"):
        before = len(nodes.mistakes)
        keys = (*QUOTA_ENTITIES, *(f"default-{each}" for each in QUOTA_ENTITIES), *_QUOTAS)
        fields = nodes.fields(entry, "a quota", keys)
        subject = subject_of(_parts(nodes, fields))
        values: dict[str, float] = {key: _rate(nodes, fields[key], key) for key in _QUOTAS if key in fields}
        if len(nodes.mistakes) > before:
            continue
        if why := _why_not_quota(subject, values):
            nodes.refuse(entry, why)
        elif subject in found:
            nodes.refuse(entry, f"the same clients have a quota in line {found[subject].line}")
        else:
            found[subject] = Quota(values=values, line=line_of(entry))
    return found


def _parts(nodes: Nodes, fields: Mapping[str, Node]) -> Iterator[QuotaEntityPart]:
    for kind in QUOTA_ENTITIES:
        name = nodes.text(fields.get(kind), kind)
        is_default = nodes.flag(fields.get(f"default-{kind}"), f"default-{kind}")
        if name is not None and is_default:
            nodes.refuse(fields[kind], f"choose one of {kind} and default-{kind}")
        elif name is not None and not 0 < len(name) <= quotas.NAME_CHARS_MAX:
            nodes.refuse(fields[kind], f"{kind} has 1 to {quotas.NAME_CHARS_MAX} characters")
        elif name is not None or is_default:
            yield QuotaEntityPart(entity_type=kind, entity_name=name)


def _rate(nodes: Nodes, node: Node, key: str) -> float:
    text = nodes.text(node, key)
    if text is None:
        return 0
    try:
        text = plain_value(key, text)
    except ValueError as error:
        nodes.refuse(node, str(error))
        return 0
    if not _NUMBER.fullmatch(text):
        nodes.refuse(node, f"{key} must be a number without a sign or separator, not {text!r}")
        return 0
    rate = float(text)
    is_of_ip = key == ip_rates.KEY
    if why := ip_rates.why_not_rate(ip_rates.EVERY_ADDRESS, rate) if is_of_ip else quotas.why_not_value(key, rate):
        nodes.refuse(node, why)
    return rate


def _why_not_quota(subject: QuotaSubject, values: Mapping[str, float]) -> str | None:
    if not subject:
        return "a quota needs a user, a client-id or an ip, or the default of one"
    if not values:
        return f"a quota needs one of {', '.join(_QUOTAS)}"
    if all(part.entity_type != IP for part in subject):
        return f"only an ip has {ip_rates.KEY}" if ip_rates.KEY in values else None
    if len(subject) > 1 or set(values) != {ip_rates.KEY}:
        return f"the quota of an ip has only {ip_rates.KEY}, and no user or client-id"
    return ip_rates.why_not_rate(subject[0].entity_name or ip_rates.EVERY_ADDRESS, 0)
