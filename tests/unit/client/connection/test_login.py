"""A token provider that fails, in every way."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client.connection.connection import Connection, ConnectionFailedError
from raftkafka.client.connection.login import Login
from raftkafka.client.types import AuthenticationFailedError
from raftkafka.model.errors import ConfigurationError


def login_with(provider) -> Login:
    return Login(mechanism="OAUTHBEARER", user=None, password=None, token=provider)


@pytest.fixture
async def port():
    async def listen(reader, writer) -> None:
        try:
            await reader.read()
        finally:
            writer.close()

    async with await asyncio.start_server(listen, "127.0.0.1", 0) as server:
        yield server.sockets[0].getsockname()[1]


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("outcome", "said"),
    [
        (KeyError("access_token"), "raised KeyError: 'access_token'"),
        (TimeoutError(), "raised TimeoutError"),
        (asyncio.CancelledError(), "raised CancelledError"),
        (AuthenticationFailedError("no"), "raised AuthenticationFailedError: SASL_AUTHENTICATION_FAILED: no"),
        (None, "returned NoneType"),
        ("", "returned an empty string"),
        (b"secret", "returned bytes"),
        (("secret", 60), "returned tuple"),
    ],
)
async def test_a_failing_provider_is_a_failed_connection(port, outcome, said, is_async):
    def provide():
        if isinstance(outcome, BaseException):
            raise outcome
        return outcome

    async def provide_later():
        return provide()

    login = login_with(provide_later if is_async else provide)
    with pytest.raises(ConnectionFailedError, match=f"the token provider .*{said}$"):
        await Connection.open("127.0.0.1", port, client_id="", login=login)


async def test_a_provider_that_hangs_is_named(port):
    login = login_with(asyncio.Event().wait)
    with pytest.raises(ConnectionFailedError, match="the token provider has not returned"):
        await Connection.open("127.0.0.1", port, client_id="", login=login, connect_timeout_s=0.5)


async def test_a_cancellation_passes_through_the_provider():
    preparing = asyncio.create_task(login_with(asyncio.Event().wait).prepare())
    await asyncio.sleep(0)
    preparing.cancel()
    with pytest.raises(asyncio.CancelledError):
        await preparing


async def test_the_heartbeat_thread_keeps_the_last_good_token():
    login = login_with(iter(["good", None]).__next__)
    await login.prepare()
    for _ in range(2):
        with pytest.raises(ConfigurationError):
            await login.prepare()
        assert b"Bearer good\x01" in next(login.exchange())
