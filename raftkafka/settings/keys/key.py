"""One row of the table of keys."""

from __future__ import annotations

from operator import attrgetter
from typing import Any, Final

from raftkafka.model.frozen import frozen
from raftkafka.settings.parsers import Parser, duration, integer
from raftkafka.settings.values import Settings

SECOND_MS: Final = 1_000
MINUTE_MS: Final = 60 * SECOND_MS
HOUR_MS: Final = 60 * MINUTE_MS
MS: Final = duration(1)
COUNT: Final = integer(1)


@frozen
class Key:
    """A key that sets `field` in `section` of `Settings` ("" for Settings itself). `ours`: Kafka has no such key.

    `is_lenient`: earlier releases accepted any value, so an invalid one is ignored with a warning.
    """

    name: str
    section: str
    field: str
    parse: Parser
    ours: bool = False
    is_lenient: bool = False
    is_dynamic: bool = False
    """The key may change while nodes run. An older node would refuse a further such key: see `commands.level_of`.

    Only a setting that is read on every use may be dynamic: any other would not take effect until a restart.
    """
    is_cluster_wide: bool = False
    """A dynamic value can be set only for all brokers."""
    meaning: str

    def value_in(self, settings: Settings) -> Any:
        return attrgetter(f"{self.section}.{self.field}".lstrip("."))(settings)


def row(name: str, target: str, parse: Parser, meaning: str, *, ours: bool = False, is_dynamic: bool = False) -> Key:
    section, _, field = target.rpartition(".")
    return Key(name=name, section=section, field=field, parse=parse, ours=ours, is_dynamic=is_dynamic, meaning=meaning)
