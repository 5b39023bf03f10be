"""Tells a raftkafka node from another Kafka broker, until a client has had its first answer.

Apache Kafka closes a connection that speaks the native protocol. So does a node that expects TLS or a login. After such a
hang-up, the next attempt sends ApiVersions in both protocols: a node answers both or neither, even before a login.
"""

from __future__ import annotations

import asyncio
from functools import partial
from struct import Struct
from typing import Final

from raftkafka.client.connection import names
from raftkafka.client.connection.address import Address
from raftkafka.client.connection.connection import Connection, ConnectionClosedError, ConnectionFailedError
from raftkafka.client.connection.release_check import check_release
from raftkafka.client.connection.security import ClientSecurity
from raftkafka.client.types import OtherBrokerError
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.errors import RaftKafkaError
from raftkafka.wire.busy_poll import BusyPoll

PROBE_TIMEOUT_S: Final = 2.0

_CORRELATION_ID: Final = 1
_API_VERSIONS: Final = Struct(">ihhih").pack(10, ApiVersions.api_key, 0, _CORRELATION_ID, 0)
"""A whole frame of Kafka's protocol, in version 0."""
_ANSWER: Final = Struct(">ii")  # size, correlation id


class FirstContact:
    """The default `Connect` of clients. It raises UnusableBrokerError for other brokers, and for nodes that are too old."""

    def __init__(self, security: ClientSecurity, client_id: str, connect_timeout_ms: int) -> None:
        self.busy_poll: BusyPoll | None = None
        self._tls = security.tls
        self._timeout_s = connect_timeout_ms / 1000
        self._open = partial(
            Connection.open, client_id=client_id, connect_timeout_s=self._timeout_s, login=security.login
        )
        self._has_met_a_node = False
        self._hung_up: set[Address] = set()
        self._cleared: set[Address] = set()
        """Addresses that hung up for another reason. They are not probed again."""

    async def __call__(self, host: str, port: int) -> Connection:
        address = Address(host, port)
        if address in self._hung_up and address not in self._cleared and not self._has_met_a_node:
            if await self._is_other_broker(address):
                raise OtherBrokerError(str(address))
            self._cleared.add(address)
        try:
            connection = await self._open(host, port, tls=self._tls, busy_poll=self.busy_poll)
        except ConnectionFailedError as error:
            if isinstance(error.__cause__, ConnectionClosedError):  # during the login
                self._hung_up.add(address)
            raise
        connection.on_close.append(lambda closed: self._on_close(address, closed))
        await check_release(connection, address, timeout_s=self._timeout_s)
        return connection

    def _on_close(self, address: Address, connection: Connection) -> None:
        if connection.has_answered:
            self._has_met_a_node = True
        else:
            self._hung_up.add(address)

    async def _is_other_broker(self, address: Address) -> bool:
        # A node that starts, stops or limits its connections may drop one probe, so Kafka's must succeed before and after.
        return (
            await self._answers_kafka(address)
            and await self._closes_native(address)
            and await self._answers_kafka(address)
        )

    async def _answers_kafka(self, address: Address) -> bool:
        reader = asyncio.StreamReader()
        try:
            await names.look_up(address.host)
            async with asyncio.timeout(PROBE_TIMEOUT_S):
                transport, _ = await names.connect(
                    lambda: asyncio.StreamReaderProtocol(reader), address.host, address.port, tls=self._tls
                )
                try:
                    transport.write(_API_VERSIONS)
                    _, correlation_id = _ANSWER.unpack(await reader.readexactly(_ANSWER.size))
                finally:
                    transport.abort()
        except OSError, asyncio.IncompleteReadError:
            return False
        return bool(correlation_id == _CORRELATION_ID)

    async def _closes_native(self, address: Address) -> bool:
        try:
            connection = await Connection.open(
                address.host, address.port, client_id="", connect_timeout_s=PROBE_TIMEOUT_S, tls=self._tls
            )
            try:
                await connection.request(ApiVersions(), timeout_s=PROBE_TIMEOUT_S)
            finally:
                connection.abort()
        except RaftKafkaError as error:
            return isinstance(error, ConnectionClosedError)
        return False
