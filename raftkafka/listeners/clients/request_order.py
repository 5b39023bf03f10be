"""Which pipelined requests of a Kafka client wait for an earlier response.

Apache Kafka handles one request per connection at a time, so a client may send a write and then a read without
waiting, and expect the read to see the write. A node handles requests concurrently, but holds back the request after
one with `Effect.WRITES` until that is answered. Requests of the same API still overlap, so that commits share a disk sync.
Produce holds back nothing: it appends before the next request is read.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.api import requests
from raftkafka.model.api.facts import Effect

WRITE_KEYS: Final = frozenset({key for key, each in requests().items() if each.facts.effect is Effect.WRITES})


def is_same_api(unread: memoryview, api_key: int) -> bool:
    """Whether the next frame has this key, which follows its 4-byte length. False if the key has not arrived yet."""
    return unread[4:6] == api_key.to_bytes(2)
