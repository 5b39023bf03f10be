"""Asks a broker, in Kafka's protocol, which APIs and features it serves to Kafka clients (ApiVersions, KIP-35 and KIP-584).

The clients of this package speak a protocol of their own, so they cannot tell.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from ssl import SSLCertVerificationError, SSLContext
from typing import Final

from raftkafka.client.connection.refused_certificates import why_refused
from raftkafka.model.encoding.kafka_types import FlexibleReader, FlexibleWriter, Writer
from raftkafka.model.errors import ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.security import options_of

_API_VERSIONS: Final = 18
_VERSION: Final = 4
"""Earlier versions leave out the features whose lowest level is 0."""
_ANSWER_MAX_BYTES: Final = 1 << 20
_SUPPORTED, _EPOCH, _FINALIZED = 0, 1, 2
"""Tags of the answer."""

Range = tuple[int, int]
"""Both ends are included."""


@frozen
class Served:
    """A broker's versions. `apis` by their keys; `epoch` of the finalized features, None where there are none yet."""

    apis: Mapping[int, Range]
    supported: Mapping[str, Range]
    finalized: Mapping[str, Range]
    epoch: int | None


async def served_by(host: str, port: int, *, timeout_s: float, tls: SSLContext | None = None) -> Served:
    """Raises OSError (TimeoutError too) and ProtocolError; the message names the broker."""
    try:
        async with asyncio.timeout(timeout_s):
            return await _ask(host, port, tls)
    except SSLCertVerificationError as error:
        raise ProtocolError(f"the certificate of {host}:{port} is refused: {why_refused(error)}") from None
    except TimeoutError:
        raise TimeoutError(f"{host}:{port} has not answered within {timeout_s:g} s") from None


def tls_of(config_file: str | None) -> SSLContext | None:
    """A broker tells its versions before the login, so the other settings are not needed."""
    return options_of(read_file(config_file)).get("ssl_context")


async def _ask(host: str, port: int, tls: SSLContext | None) -> Served:
    reader, writer = await asyncio.open_connection(host, port, ssl=tls)
    try:
        writer.write(_request())
        size = int.from_bytes(await reader.readexactly(4), "big")
        if not 4 <= size <= _ANSWER_MAX_BYTES:
            raise ProtocolError(f"{host}:{port} does not speak Kafka's protocol")
        return decoded((await reader.readexactly(size))[4:])
    except asyncio.IncompleteReadError:
        raise ProtocolError(f"{host}:{port} has closed the connection") from None
    finally:
        writer.transport.abort()


def decoded(body: bytes) -> Served:
    """Decode the response after its correlation id. Raises ProtocolError."""
    given = FlexibleReader(body, _VERSION)
    if code := given.int16():
        raise ProtocolError(f"ApiVersions was refused with error {code}")
    apis = {}
    for _ in range(given.count(7)):
        key = given.int16()
        apis[key] = (given.int16(), given.int16())
        given.end_of_structure()
    given.int32()  # throttle time
    tagged = given.end_of_structure()
    epoch = tagged.get(_EPOCH)
    return Served(
        apis=apis,
        supported=_features(tagged.get(_SUPPORTED, b"\1")),
        finalized={name: (low, high) for name, (high, low) in _features(tagged.get(_FINALIZED, b"\1")).items()},
        epoch=None if epoch is None else int.from_bytes(epoch, "big", signed=True),
    )


def _features(encoded: bytes) -> dict[str, Range]:
    """Each feature's two levels in wire order: finalized features list the maximum first."""
    given = FlexibleReader(encoded, _VERSION)
    found = {}
    for _ in range(given.count(6)):
        name = given.string()
        found[name] = (given.int16(), given.int16())
        given.end_of_structure()
    return found


def _request() -> bytes:
    from raftkafka import __version__

    head = Writer()
    head.int16(_API_VERSIONS)
    head.int16(_VERSION)
    head.int32(0)  # correlation id
    head.string("raftkafka-admin")
    body = FlexibleWriter()
    body.tagged({})  # of the header
    body.string("raftkafka")
    body.string(__version__)
    body.tagged({})
    frame = head.done() + body.done()
    return len(frame).to_bytes(4, "big") + frame
