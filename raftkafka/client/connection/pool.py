"""A client's open connections by address and purpose, and hedged attempts across addresses."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Coroutine, Sequence
from typing import Any, Final, Protocol

from raftkafka.client.connection.address import Address, parse_bootstrap
from raftkafka.client.connection.connection import ConnectionFailedError
from raftkafka.client.connection.unreachable import UnreachableBrokers, named
from raftkafka.client.types import AuthenticationFailedError, NoTokenError, NotReachableError, UnusableBrokerError
from raftkafka.model.api import Request, Response
from raftkafka.model.errors import RaftKafkaError

__all__ = ["Address", "Channel", "ChannelPool", "Connect", "parse_bootstrap"]


PERMANENT: Final = (AuthenticationFailedError, UnusableBrokerError)
"""The failures of a connection attempt that retrying does not mend."""

HEDGE_S: Final = 0.1
"""If a node has not responded after this time, the next node is tried in parallel."""


class Channel(Protocol):
    """The connection interface that the clients use; `client.connection.connection.Connection` implements it."""

    closed: bool
    on_close: list[Callable[[Any], None]]

    def request[Reply: Response](self, request: Request[Reply], *, timeout_s: float = 30) -> asyncio.Future[Reply]: ...

    def ask(
        self, request: Request, *, timeout_s: float, on_answer: Callable[[Response | RaftKafkaError], None]
    ) -> None: ...

    def send(self, request: Request) -> None: ...

    @property
    def unsent_bytes(self) -> int: ...

    async def drain(self) -> None: ...

    async def close(self) -> None: ...

    def abort(self) -> None: ...


Connect = Callable[[str, int], Awaitable[Channel]]
"""Opens a connection to host and port, or raises a `RaftKafkaError`."""


class ChannelPool:
    """One connection per address and purpose, opened on first use. Concurrent callers share the attempt.

    Purposes separate slow requests (produce, fetch) from quick ones, because a connection delivers responses in order.
    `is_advertised` tells whether an address came from the cluster rather than the application.
    """

    def __init__(
        self, *, connect: Connect, on_close: Callable[[], None], is_advertised: Callable[[Address], bool]
    ) -> None:
        self.is_advertised = is_advertised
        self._connect = connect
        self._on_close = on_close
        self._channels: dict[tuple[Address, str], Channel] = {}
        self._connecting: dict[tuple[Address, str], asyncio.Task[Channel]] = {}
        self._slow: set[Address] = set()
        self._unreachable = UnreachableBrokers()

    def live(self, address: Address, purpose: str) -> Channel | None:
        """An open connection, without waiting; None when there is none yet."""
        channel = self._channels.get((address, purpose))
        return None if channel is None or channel.closed else channel

    def connecting(self, address: Address, purpose: str) -> asyncio.Task[Channel]:
        """Return the running connection attempt, starting one if needed. It fails only with a RaftKafkaError."""
        key = (address, purpose)
        task = self._connecting.get(key)
        if task is None or task.cancelling():
            task = asyncio.get_running_loop().create_task(self._open(key))
            self._connecting[key] = task
            task.add_done_callback(_retrieve)
        return task

    async def get(self, address: Address, purpose: str) -> Channel:
        """An open connection. Raises RaftKafkaError."""
        channel = self.live(address, purpose)
        return await asyncio.shield(self.connecting(address, purpose)) if channel is None else channel

    async def _open(self, key: tuple[Address, str]) -> Channel:
        address = key[0]
        try:
            channel = await self._connect(address.host, address.port)
        except RaftKafkaError as error:
            if self.is_advertised(address):
                self._unreachable.failed(address, error, asyncio.get_running_loop().time())
            raise
        except Exception as error:
            # Any other error would end the task that waits for this attempt, and the client would never try again.
            raise ConnectionFailedError(f"cannot connect to {address}: {named(error)}") from error
        else:
            self._unreachable.reached(address)
            channel.on_close.append(lambda _: self._on_close())
            self._channels[key] = channel
            return channel
        finally:
            if self._connecting.get(key) is asyncio.current_task():
                del self._connecting[key]

    def keep_only(self, addresses: Collection[Address]) -> None:
        """Close connections to other addresses (a broker that moved)."""
        self._slow &= set(addresses)
        for key in [key for key, channel in self._channels.items() if channel.closed or key[0] not in addresses]:
            self._channels.pop(key).abort()

    async def close(self) -> None:
        connecting = list(self._connecting.values())
        for task in connecting:
            task.cancel()
        await asyncio.gather(*connecting, return_exceptions=True)
        channels, self._channels = list(self._channels.values()), {}
        await asyncio.gather(*(channel.close() for channel in channels), return_exceptions=True)

    async def first[T](
        self,
        addresses: Sequence[Address],
        attempt: Callable[[Address], Coroutine[None, None, T]],
        *,
        connected_first: bool = True,
    ) -> T:
        """Start staggered attempts and return the first success.

        By default, connected addresses are tried first. Addresses that lost the previous race are tried last.

        Raises:
            AuthenticationFailedError, UnusableBrokerError: every attempt failed, at least one of them with this error.
            NotReachableError: every attempt failed; the message lists each address with its error.
        """
        live = {address for (address, _), channel in self._channels.items() if connected_first and not channel.closed}
        waiting = sorted(addresses, key=lambda address: (address in self._slow, address not in live))
        running: dict[asyncio.Task[T], Address] = {}
        failures: list[str] = []
        refusal: RaftKafkaError | None = None
        no_token: NoTokenError | None = None
        loop = asyncio.get_running_loop()
        try:
            while waiting or running:
                if waiting:
                    address = waiting.pop(0)
                    running[loop.create_task(attempt(address))] = address
                done, _ = await asyncio.wait(
                    running, timeout=HEDGE_S if waiting else None, return_when=asyncio.FIRST_COMPLETED
                )
                for task in [each for each in running if each in done]:
                    address = running.pop(task)
                    error = task.exception()
                    if error is None:
                        self._slow.discard(address)
                        self._slow.update(running.values())
                        return task.result()
                    if not isinstance(error, RaftKafkaError):
                        raise error
                    if isinstance(error, PERMANENT):
                        refusal = error
                    if isinstance(error.__cause__, NoTokenError):
                        no_token = error.__cause__
                    failures.append(f"{address}: {error}")
            if refusal is not None:
                raise refusal
            if no_token is not None:  # a broker has answered, so the addresses are not at fault
                raise NotReachableError(str(no_token)) from no_token
            raise NotReachableError("no broker answered: " + "; ".join(failures))
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)


def _retrieve(task: asyncio.Task[Channel]) -> None:
    """Keep asyncio from logging the failure of an attempt that no caller awaits."""
    if not task.cancelled():
        task.exception()
