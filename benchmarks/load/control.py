"""The requests around a run: topics, their leaders and end offsets, producer ids and users. They work on both brokers."""

from __future__ import annotations

import secrets
import socket
import ssl
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from io import BufferedReader
from pathlib import Path
from struct import iter_unpack, pack, unpack, unpack_from
from typing import Final

from benchmarks.load.script import PARTITION_FETCH_BYTES, Leaders, frame, text
from raftkafka.model.rights import ITERATIONS_MIN, ScramMechanism
from raftkafka.security.scram import salted_password

TIMEOUT_S: Final = 120
_TOPIC: Final = 2
_PREFIXED: Final = 4
_ALLOW: Final = 3
_NO_TAGS: Final = b"\0"


class RefusedError(Exception):
    """A broker has answered with an error code."""


class Control(ExitStack):
    """Connections to the brokers on `ports`, which have the ids 1, 2, 3 and so on."""

    def __init__(self, ports: Sequence[int], authority: Path | None) -> None:
        super().__init__()
        self._ports = ports
        self._tls = ssl.create_default_context(cafile=authority) if authority else None
        self._links: dict[int, tuple[socket.socket, BufferedReader]] = {}

    def create(self, topic: str, partitions: int, configs: Mapping[str, str]) -> Leaders:
        """Create a topic with a replica on every broker. Return when all leaders serve it; they lead equal shares."""
        count = len(self._ports)
        body = pack(">i", 1) + text(topic)
        if count == 1:
            body += pack(">ihi", partitions, 1, 0)  # a request cannot list the replicas of 10,000 partitions
        else:
            body += pack(">ihi", -1, -1, partitions)
            for index in range(partitions):
                body += pack(f">ii{count}i", index, count, *((index + step) % count + 1 for step in range(count)))
        body += pack(">i", len(configs)) + b"".join(text(key) + text(value) for key, value in configs.items())
        _retry(lambda: self._change_topic(19, 2, topic, body + pack(">ib", TIMEOUT_S * 1_000, 0)))
        leaders = {port: range(at, partitions, count) for at, port in enumerate(self._ports[:partitions])}
        _retry(lambda: self.stored_records(topic, leaders))
        return leaders

    def delete(self, topic: str) -> None:
        self._change_topic(20, 1, topic, pack(">i", 1) + text(topic) + pack(">i", TIMEOUT_S * 1_000))

    def set_config(self, topic: str, key: str, value: str) -> None:
        body = pack(">ib", 1, _TOPIC) + text(topic) + pack(">i", 1) + text(key) + b"\0" + text(value) + b"\0"
        self._change("IncrementalAlterConfigs", 44, 0, body, error_at=8)

    def stored_records(self, topic: str, leaders: Leaders) -> int:
        """The sum of the high watermarks."""
        return sum(self.ends(topic, leaders).values())

    def ends(self, topic: str, leaders: Leaders) -> dict[int, int]:
        """The high watermark of each partition."""
        ends = {}
        for port, partitions in leaders.items():
            body = pack(">ii", -1, 1) + text(topic) + pack(">i", len(partitions))
            response = self._ask(port, 2, 1, body + b"".join(pack(">iq", index, -1) for index in partitions))
            for index, error, _, offset in iter_unpack(">ihqq", response[8 + len(text(topic)) :]):
                _check("ListOffsets", error)
                ends[index] = offset
        return ends

    def fetch(self, port: int, topic: str, index: int, offset: int) -> bytes:
        """Batches from `offset` on. The last one may be cut off."""
        body = (
            pack(">iiiibi", -1, 0, 1, PARTITION_FETCH_BYTES, 0, 1)
            + text(topic)
            + pack(">iiqi", 1, index, offset, PARTITION_FETCH_BYTES)
        )
        response, at = self._ask(port, 1, 4, body), 12 + len(text(topic))
        _, error, _, _, _, size = unpack_from(">ihqqii", response, at)
        _check("Fetch", error)
        return response[len(response) - size :]

    def new_producer(self) -> int:
        def ask() -> int:
            _, error, producer_id, _ = unpack(">ihqh", self._ask(self._ports[0], 22, 1, pack(">hi", -1, 60_000)))
            _check("InitProducerId", error)
            return producer_id

        return _retry(ask)

    def set_password(self, user: str, password: str) -> None:
        """Give the user a credential for SCRAM-SHA-512."""
        mechanism, name, salt = ScramMechanism.SHA_512, _compact(user.encode()), secrets.token_bytes(16)
        salted = salted_password(mechanism, password, salt, ITERATIONS_MIN)
        row = name + pack(">bi", mechanism, ITERATIONS_MIN) + _compact(salt) + _compact(salted) + _NO_TAGS
        body = _NO_TAGS + bytes([1, 2]) + row + _NO_TAGS  # no deletion and one upsertion
        _retry(lambda: self._change("AlterUserScramCredentials", 51, 0, body, error_at=6 + len(name)))

    def allow(self, user: str, operation: int, resource_type: int, prefix: str) -> None:
        """Create an ACL for all resources whose names have the prefix. The numbers are those of Kafka's protocol."""
        pattern = pack(">b", resource_type) + text(prefix) + pack(">b", _PREFIXED)
        body = pack(">i", 1) + pattern + text(f"User:{user}") + text("*") + pack(">bb", operation, _ALLOW)
        _retry(lambda: self._change("CreateAcls", 30, 1, body, error_at=8))

    def _change_topic(self, api_key: int, version: int, topic: str, body: bytes) -> None:
        self._change(f"The change of topic {topic}", api_key, version, body, error_at=8 + len(text(topic)))

    def _change(self, what: str, api_key: int, version: int, body: bytes, *, error_at: int) -> None:
        _check(what, *unpack_from(">h", self._ask(self._ports[0], api_key, version, body), error_at))

    def _ask(self, port: int, api_key: int, version: int, body: bytes) -> bytes:
        if port not in self._links:
            link = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
            if self._tls:
                link = self._tls.wrap_socket(link, server_hostname="127.0.0.1")
            self._links[port] = self.enter_context(link), self.enter_context(link.makefile("rb"))
        link, reader = self._links[port]
        link.sendall(frame(api_key, version, body))
        if not (size := reader.read(4)):
            raise ConnectionError(f"the broker on port {port} has closed the connection")
        return reader.read(*unpack(">i", size))[4:]


def _compact(value: bytes) -> bytes:
    """A field of a flexible version, of at most 126 bytes."""
    return pack(">b", len(value) + 1) + value


def _check(what: str, error: int) -> None:
    if error:
        raise RefusedError(f"{what} failed with error code {error}")


def _retry[T](ask: Callable[[], T]) -> T:
    """Brokers refuse requests while they register, open logs or fetch their first producer ids."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        try:
            return ask()
        except RefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)
