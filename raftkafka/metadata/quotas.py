"""Client quotas: validation, lookup for a client, and their commands.

Pure. The order of precedence is Kafka's (https://kafka.apache.org/documentation/#design_quotas): a user's
client id before the user, the user before the client id, and a specific name before the default in each.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.commands import AlterClientQuotas
from raftkafka.metadata.image import ANY_NAME, NO_NAME, QuotaEntity
from raftkafka.metadata.znodes import kafka_znodes
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import DYNAMIC_LIMITS
from raftkafka.model.ids import RaftIndex
from raftkafka.model.users import spellings_of

PRODUCER_BYTE_RATE: Final = "producer_byte_rate"
CONSUMER_BYTE_RATE: Final = "consumer_byte_rate"
REQUEST_PERCENTAGE: Final = "request_percentage"
"""A percentage of the event loop's time; 100 is one full core."""
REQUEST_PERCENTAGE_MIN: Final = 0.1
"""This is 1 ms of work per second. Below it, the requests of one command are throttled for longer than its timeout."""
CONTROLLER_MUTATION_RATE: Final = "controller_mutation_rate"
"""Partitions per second that a client may create or delete, in the whole cluster."""

_BYTE_RATES: Final = (PRODUCER_BYTE_RATE, CONSUMER_BYTE_RATE)
KEYS: Final = (*_BYTE_RATES, REQUEST_PERCENTAGE, CONTROLLER_MUTATION_RATE)
NAME_CHARS_MAX: Final = 255
ENTITIES_MAX: Final = 10_000
"""Maximum entities with quotas in the cluster."""

Quotas = Mapping[QuotaEntity, Mapping[str, float]]


class QuotaOf(NamedTuple):
    """The quota that applies to a client; all clients with the same `shares` share it."""

    rate: float
    shares: QuotaEntity


def why_not_entity(entity: QuotaEntity) -> str | None:
    """Why this entity cannot have a quota, or None."""
    if entity.user is NO_NAME and entity.client_id is NO_NAME:
        return "a quota is for a user, a client id, or both"
    if any(len(name or "") > NAME_CHARS_MAX for name in entity):
        return f"a name of a user or client id has at most {NAME_CHARS_MAX} characters"
    return None


def why_not_value(key: str, value: float) -> str | None:
    """Why the quota `key` may not have this value; None when it may."""
    if key not in KEYS:
        return f"Unknown quota {key}: expected one of {', '.join(KEYS)}"
    if not math.isfinite(value) or value <= 0:
        return f"Quota {key} must be greater than 0, not {value:g}"
    if key in _BYTE_RATES and value != int(value):
        return f"Quota {key} must be a whole number of bytes per second, not {value:g}"
    if key in _BYTE_RATES and value > (1 << 63) - 1:
        return f"Quota {key} is too large: {value:g}"
    return None


def alter(draft: Draft, _: RaftIndex, command: AlterClientQuotas) -> ErrorCode:
    entity = QuotaEntity(command.user, command.client_id)
    if why_not_entity(entity) is not None:
        return ErrorCode.INVALID_REQUEST
    before = draft.client_quotas.get(entity, {})
    after = dict(before)
    for key, value in command.quotas.items():
        if value is None:
            after.pop(key, None)
        elif why_not_value(key, value):
            return ErrorCode.INVALID_REQUEST
        elif key == CONTROLLER_MUTATION_RATE and draft.feature_level < DYNAMIC_LIMITS:
            return ErrorCode.INVALID_REQUEST  # as on the nodes that have applied this entry first
        else:
            after[key] = value
    if not before and after and len(draft.client_quotas) >= ENTITIES_MAX:
        return ErrorCode.POLICY_VIOLATION
    if after != before:
        draft.set_client_quotas(entity, after)
        kafka_znodes.quotas_set(draft, entity, before, after)
    return ErrorCode.NONE


def quota_of(quotas: Quotas, key: str, user: str, client_id: str) -> QuotaOf | None:
    """The quota `key` that applies to this client under any spelling of its user, or None."""
    for equals in zip(*[_candidates(each, client_id) for each in spellings_of(user)], strict=True):
        for entity, shares in equals:
            rate = quotas.get(entity, {}).get(key)
            if rate is not None:
                return QuotaOf(rate, shares)
    return None


def is_starved(quotas: Quotas, user: str, client_id: str) -> bool:
    """Whether the client gets so little time that it is locked out."""
    quota = quota_of(quotas, REQUEST_PERCENTAGE, user, client_id)
    return quota is not None and quota.rate < REQUEST_PERCENTAGE_MIN


def is_raised(before: Quotas, after: Quotas, user: str, client_id: str) -> bool:
    """Whether one of the client's quotas is higher or gone."""
    pairs = [(quota_of(before, key, user, client_id), quota_of(after, key, user, client_id)) for key in KEYS]
    return any(old is not None and (new is None or new.rate > old.rate) for old, new in pairs)


def _candidates(user: str, client_id: str) -> Iterator[tuple[QuotaEntity, QuotaEntity]]:
    """Entities in order of precedence, each with the clients that share its quota. A default applies to each client
    separately.
    """
    both = QuotaEntity(user, client_id)
    yield both, both
    yield QuotaEntity(user, ANY_NAME), both
    alone = QuotaEntity(user, NO_NAME)
    yield alone, alone
    yield QuotaEntity(ANY_NAME, client_id), both
    yield QuotaEntity(ANY_NAME, ANY_NAME), both
    yield QuotaEntity(ANY_NAME, NO_NAME), alone
    client = QuotaEntity(NO_NAME, client_id)
    yield client, client
    yield QuotaEntity(NO_NAME, ANY_NAME), client
