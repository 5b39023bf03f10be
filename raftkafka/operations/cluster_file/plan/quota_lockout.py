"""Finds out whether new quotas would keep the operator from starting the next run. Pure.

Two quotas can: a connection rate of 0, and a share of the brokers' time so small that every request is throttled for long.

The connection rate is judged for the address that `rk` connects from, which NAT may change.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

from raftkafka.metadata import ip_rates
from raftkafka.metadata.image import ANY_NAME, NO_NAME, QuotaEntity
from raftkafka.metadata.quotas import REQUEST_PERCENTAGE, REQUEST_PERCENTAGE_MIN, is_starved
from raftkafka.model.api.quotas import CLIENT_ID, IP, USER, QuotaSubject
from raftkafka.model.context import ADMIN_CLIENT_ID
from raftkafka.operations.cluster_file.connection import Operator
from raftkafka.operations.cluster_file.contents import Quota
from raftkafka.operations.cluster_file.plan.changes import Change, Delay, Guard, Plan, Step

_STRANGER: Final = "\0"
"""Stands for each user and address that no quota names."""

_Values = Mapping[QuotaSubject, Mapping[str, float]]


def check_own_quotas(plan: Plan, existing: Mapping[QuotaSubject, Quota], operator: Operator) -> None:
    """Guard and delay the changes of quotas that lock the operator out."""
    before = {subject: quota.values for subject, quota in existing.items()}
    changes = [each for each in plan.changes if each.step is Step.QUOTAS]
    after = {**before, **{each.row.entity: _altered(before, each) for each in changes}}
    for key, find in ((ip_rates.KEY, _barred), (REQUEST_PERCENTAGE, _starved)):
        if new := sorted(set(find(after, operator)) - set(find(before, operator))):
            _guard(plan, key, *new[0])


def _altered(before: _Values, change: Change) -> dict[str, float]:
    values = {**before.get(change.row.entity, {}), **{each.key: each.value for each in change.row.operations}}
    removed = {each.key for each in change.row.operations if each.remove}
    return {key: value for key, value in values.items() if key not in removed}


def _barred(quotas: _Values, operator: Operator) -> Iterator[tuple[str, str]]:
    """Each address of the operator that cannot connect, with a sentence about it."""
    stored = {
        subject[0].entity_name or ip_rates.EVERY_ADDRESS: values[ip_rates.KEY]
        for subject, values in quotas.items()
        if subject[0].entity_type == IP and ip_rates.KEY in values
    }
    rates = ip_rates.Rates()
    for host in operator.hosts or [_STRANGER, *stored]:
        if rates.of(stored, host) == 0:
            yield host, f"your address {host} could not connect" if operator.hosts else "you may be unable to connect"


def _starved(quotas: _Values, operator: Operator) -> Iterator[tuple[str, str]]:
    """Each user that the operator may be and that gets too little time, with a sentence about it."""
    stored = {_entity(subject): values for subject, values in quotas.items() if REQUEST_PERCENTAGE in values}
    users = {_STRANGER, *[each.user for each in stored if each.user]} if operator.user is None else {operator.user}
    for user in users:
        if is_starved(stored, user, ADMIN_CLIENT_ID):
            who = "your requests would" if operator.user else "your requests may"
            yield user, f"{who} time out under a {REQUEST_PERCENTAGE} below {REQUEST_PERCENTAGE_MIN:g}"


def _entity(subject: QuotaSubject) -> QuotaEntity:
    names = {part.entity_type: part.entity_name or ANY_NAME for part in subject}
    return QuotaEntity(names.get(USER, NO_NAME), names.get(CLIENT_ID, NO_NAME))


def _guard(plan: Plan, key: str, name: str, why: str) -> None:
    """Make all changes of `key` last, and name the likely cause: the caller's own quota, else a default, else any."""

    def likelihood(change: Change) -> tuple[bool, bool]:
        names = [part.entity_name for part in change.row.entity]
        return name in names, None in names

    late = {
        at: change
        for at, change in enumerate(plan.changes)
        if change.step is Step.QUOTAS and any(each.key == key for each in change.row.operations)
    }
    cause = max(late.values(), key=likelihood)
    # An open connection outlasts the rate of its address, but is throttled like a new one.
    delay = Delay.OWN_LOGIN if key == ip_rates.KEY else Delay.OWN_RIGHTS
    for at, change in late.items():
        needs = {**change.needs, Guard.LOCKOUT: why} if change is cause else change.needs
        plan.changes[at] = replace(change, delay=delay, needs=needs)
