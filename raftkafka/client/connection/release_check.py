"""Refuses a node of a release before 0.6.0.

Such a node lacks some requests, and closes the connection at some fields. Invariant: a client sends it no request besides
the login and ApiVersions, so no other code of the clients or tools needs to know these releases.
"""

from __future__ import annotations

from typing import Final

from raftkafka.client.connection.address import Address
from raftkafka.client.connection.connection import Connection, ConnectionFailedError
from raftkafka.client.types import OldReleaseError
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.errors import RaftKafkaError

_LAST_API_OF_0_6_0: Final = 10041
"""The key of DeleteSchemas. Nodes report their APIs, and not their release."""


async def check_release(connection: Connection, address: Address, *, timeout_s: float) -> None:
    """Each new connection is checked, because another release may have started at the address. A failure closes it.

    Raises OldReleaseError, or ConnectionFailedError if the node does not answer.
    """
    try:
        try:
            answer = await connection.request(ApiVersions(), timeout_s=timeout_s)
        except RaftKafkaError as error:
            raise ConnectionFailedError(f"cannot connect to {address}: {error}") from error
        if all(each.api_key != _LAST_API_OF_0_6_0 for each in answer.api_keys):
            raise OldReleaseError(str(address))
    except BaseException:
        connection.abort()
        raise
