"""The options `serial`, `unique` and `rate`: what they add to a job's record, and ask of its queue. Pure.

Invariant: all serial and unique jobs go to `KEYED_PARTITION`, so no further partition can separate the jobs of a key.
"""

from __future__ import annotations

from collections.abc import Iterable
from inspect import BoundArguments, Parameter, Signature
from typing import Final, NamedTuple

from raftkafka.client.jobs.calls import DEFAULT_QUEUE
from raftkafka.client.types import Headers
from raftkafka.model.job_keys import SERIAL_HEADER, SINCE_HEADER, UNIQUE_HEADER
from raftkafka.model.queues import KEYS_CONFIG, RATE_CONFIG
from raftkafka.model.rates import RATE_FORM, rate_in
from raftkafka.record.build import estimated_size

KEYED_PARTITION: Final = 0
_OFFSET_MAX: Final = 2**63 - 1


class Rules(NamedTuple):
    """`serial` names a parameter of the task. `unique` is the value of that header."""

    serial: str | None = None
    rate: str | None = None
    unique: bytes | None = None

    @property
    def is_keyed(self) -> bool:
        return self.serial is not None or self.unique is not None

    def key_in(self, arguments: BoundArguments) -> bytes | None:
        """The key of a job's record. Raises TypeError."""
        if self.serial is None:
            return None
        key = arguments.arguments.get(self.serial, arguments.signature.parameters[self.serial].default)
        if type(key) not in (str, int):
            raise TypeError(f"the serial argument {self.serial!r} must be a str or an int, not {type(key).__name__}")
        return str(key).encode(errors="surrogatepass")

    def headers(self, since: int | None = None) -> Headers:
        """`since` is the end offset of the queue, for a unique job that is delayed."""
        if not self.is_keyed:
            return ()
        values = {
            SERIAL_HEADER: None if self.serial is None else b"",
            UNIQUE_HEADER: self.unique,
            SINCE_HEADER: None if since is None else b"%d" % since,
        }
        return tuple([each for each in values.items() if each[1] is not None])

    def added_bytes(self, key: bytes | None) -> int:
        """The most that the key and the headers add to a job's record."""
        return estimated_size(key, None, self.headers(since=_OFFSET_MAX)) if self.is_keyed else 0


NO_RULES: Final = Rules()


def rules_of(signature: Signature, queue: str, serial: str | None, rate: str | None) -> Rules:
    """Checks these arguments of `task`. Raises ValueError."""
    parameter = signature.parameters.get(serial) if isinstance(serial, str) else None
    if serial is not None and (
        parameter is None or parameter.kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)
    ):
        raise ValueError(f"serial must name a parameter of the task, not {serial!r}")
    if rate is not None and not (isinstance(rate, str) and rate_in(rate)):
        raise ValueError(f"rate must be {RATE_FORM}, not {rate!r}")
    if rate is not None and queue == DEFAULT_QUEUE:
        raise ValueError("a rate applies to all jobs of a queue, so give the task a queue of its own")
    return Rules(serial, rate)


def unique_of(task: str, unique: str) -> bytes:
    """The jobs of different tasks never stand for each other. Raises ValueError."""
    if not (isinstance(unique, str) and unique):
        raise ValueError(f"unique must be a non-empty str, not {unique!r}")
    return f"{task}\0{unique}".encode(errors="surrogatepass")


def configs_for(all_rules: Iterable[Rules]) -> dict[str, str]:
    """The configs that the topic of a queue needs."""
    configs = {}
    for each in all_rules:
        if each.is_keyed:
            configs[KEYS_CONFIG] = "true"
        if each.rate is not None:
            configs[RATE_CONFIG] = each.rate
    return configs
