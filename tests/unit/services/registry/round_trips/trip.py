"""Takes a record through `rk consume --decode --format json` and `rk produce --format json --subject`, in this process."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from random import Random
from typing import NamedTuple

from raftkafka.cli.commands.consume.decoded import decoded_lines
from raftkafka.cli.commands.consume.formats import json_line
from raftkafka.cli.commands.produce.records import Drafts
from raftkafka.client.types import TopicPartition
from raftkafka.record.iterate import Record
from raftkafka.schemas import worker
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.decoder import Decoder
from raftkafka.schemas.encoder import encoder_of
from raftkafka.schemas.formats import parse

PREFIX = (7).to_bytes(5)
TEXTS = (
    *(
        "",
        "a",
        "null",
        "true",
        "1",
        "-0",
        "1.50",
        "1e3",
        "NaN",
        "-Infinity",
        "{}",
        '{"a":1}',
        '"a"',
        "@type",
        " a\t\n b",
    ),
    *("\0", "\x7f\x80\xff", "서울", "😀", "\u2028\u202e", "\ufeffa", "\\u0041\\", "a/b", "AA==", "ONE", "1970-01-02"),
    *("12:00:00.000", "1970-01-01T00:00:00.000Z", "00000000-0000-0000-0000-00000000000A"),
)
"""Strings that look like values of other types, or that need care in JSON."""


class Sample(NamedTuple):
    """A generated schema with records. `read` is the format's own library: it gives a record's value with all its types."""

    type: str
    text: str
    bodies: Sequence[bytes]
    read: Callable[[bytes], object]


class Outcome(NamedTuple):
    """`body` is None if the record was refused for `reason`."""

    line: bytes
    body: bytes | None
    reason: str | None


def integer(rng: Random, low: int, high: int) -> int:
    """Mostly a number at which some representation ends."""
    edge = rng.choice((0, 7, 8, 24, 31, 32, 53, 63, 64))
    near = rng.choice((1, -1)) * 2**edge + rng.randint(-1, 1)
    return min(high, max(low, rng.choice((near, near, rng.randint(-3, 3), rng.randint(low, high)))))


class InProcessSandbox:
    """Runs a task as a child process does, with the same messages."""

    async def run(self, task, *arguments):
        outcome = worker.outcome_of(bytearray(worker._answer(worker.encoded((task, arguments)))))
        if isinstance(outcome, Exception):
            raise outcome
        return outcome


async def replay(sample: Sample, part: str) -> list[Outcome]:
    """The outcome of each record, as the `part` "key" or "value". The registry serves the text that it would store."""
    stored = parse(sample.type, sample.text).text(normalize=False)
    answer = json.dumps({"id": int.from_bytes(PREFIX), "schemaType": sample.type, "schema": stored}).encode()

    async def transport(method, target, body):
        return 200, answer

    registry, sandbox = RegistryClient(transport), InProcessSandbox()
    records = [Record(0, 0, None, None, ())._replace(**{part: PREFIX + each}) for each in sample.bodies]
    lines = await decoded_lines(Decoder(registry, sandbox), json_line, TopicPartition("t", 0), records)
    encoder = await encoder_of(registry, sandbox, f"t-{part}")
    outcomes = []
    for line in lines:
        drafts = Drafts(documents=True, key_separator=None)
        drafts.encoders = {part: encoder}
        written, problem = await drafts.of([line])
        if problem is not None:
            assert not written
            outcomes.append(Outcome(line, None, problem))
            continue
        content = getattr(written[0], part)
        assert content is not None, f"a tombstone is written for {line!r}"
        assert content.startswith(PREFIX)
        outcomes.append(Outcome(line, content.removeprefix(PREFIX), None))
    return outcomes
