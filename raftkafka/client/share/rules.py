"""What a worker knows of its group's configs. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from raftkafka.model.api.configs import ConfigSource, DescribedConfig

LIMIT: Final = "share.delivery.count.limit"
BACKOFF: Final = "share.retry.backoff.ms"
LETTERS: Final = "errors.deadletterqueue.topic.name"
USUAL_LIMIT: Final = 5
LOWEST_LIMIT: Final = 2
"""The default and the lower bound of the delivery limit, unless the brokers' settings change them."""


class GroupRules(NamedTuple):
    """The defaults stand for configs that the worker cannot read.

    `has_backoff`: the group sets a back-off. `has_default_backoff`: the broker's settings supply one. Both count 0 too.
    """

    limit: int | None = None
    has_backoff: bool = False
    has_letters: bool = False
    has_default_backoff: bool = False

    def is_last(self, delivery_count: int) -> bool:
        return self.limit is not None and delivery_count >= self.limit

    def may_be_last(self, delivery_count: int) -> bool:
        return delivery_count >= (self.limit or LOWEST_LIMIT)

    def is_last_but_one(self, delivery_count: int) -> bool:
        return delivery_count + 1 == (self.limit or USUAL_LIMIT)


def rules_of(configs: Sequence[DescribedConfig]) -> GroupRules:
    values = {each.name: each.value for each in configs}
    source = next((each.source for each in configs if each.name == BACKOFF), None)
    limit = values.get(LIMIT)
    return GroupRules(
        limit=int(limit) if limit else None,
        has_backoff=source == ConfigSource.DYNAMIC_GROUP_CONFIG,
        has_letters=bool(values.get(LETTERS)),
        has_default_backoff=source == ConfigSource.STATIC_BROKER_CONFIG,
    )
