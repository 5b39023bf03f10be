"""Every layout against another implementation's tables: its encoding is read completely and rewritten byte for byte."""

from __future__ import annotations

import random

import pytest

from raftkafka.model.kafka_types import FlexibleReader, FlexibleWriter, Reader, Writer
from raftkafka.wire.kafka.apis import APIS
from raftkafka.wire.kafka.layout import Form, Structure
from tests.support.kafka_messages import REQUESTS, anything, response_class

ROUNDS = 8


@pytest.fixture
def plain(monkeypatch: pytest.MonkeyPatch) -> None:
    """Decoded values stay dicts, with every field that was read."""
    made = Structure._maker
    monkeypatch.setattr(Structure, "_maker", lambda self: made(self) if self.of is tuple else dict)


@pytest.mark.long
@pytest.mark.usefixtures("plain")
@pytest.mark.parametrize("key", sorted(APIS.keys() & REQUESTS.keys()))
@pytest.mark.parametrize("side", ["request", "response"])
def test_message_is_read_to_its_end_and_written_again(key, side):
    api, request = APIS[key], REQUESTS[key]
    structure, message = (api.request, request) if side == "request" else (api.response, response_class(request))
    rng = random.Random(key)
    for version in range(api.low, api.high + 1):
        flexible = api.is_flexible(version)
        form = Form(version=version, flexible=flexible)
        read, write = structure.reader(form), structure.writer(form)
        for _ in range(ROUNDS):
            encoded = bytes(anything(message, version, rng).encode(header=False, framed=False))
            given = (FlexibleReader if flexible else Reader)(encoded, version)
            value = read(given)
            assert given.left == 0, (version, value)
            out = (FlexibleWriter if flexible else Writer)()
            write(out, value)
            assert out.done() == encoded, (version, value)
