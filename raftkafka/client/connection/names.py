"""Connects to hosts by name, however slow the name server is.

The event loop's own lookup ends with the caller's timeout, so a caller that is less patient than the name server never
connects, and its abandoned lookups fill a thread pool that other work needs. Here a name has at most one lookup under
way, in a thread of its own that does not delay the exit. The lookup outlives its callers and serves their next attempt.
"""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import os
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from ssl import SSLContext, SSLError
from typing import Final

LOOKUP_TIMEOUT_S: Final = 15.0
"""A resolver repeats a lost query after 5 s."""
HURRY_S: Final = 0.05
REUSE_FACTOR: Final = 2
"""An answer is reused for this many times as long as its lookup took. A quick name server is asked every time."""
NAMES_MAX: Final = 2_048


class _Name:
    """The lookups of one host name. Several event loops may share it."""

    def __init__(self, host: str) -> None:
        self.pid = os.getpid()
        """A forked child has neither the thread of a lookup, nor one that could release the lock."""
        self._host = host
        self._lock = threading.Lock()
        self._lookup: Future[None] | None = None
        self._reused_until = 0.0
        self._addresses: tuple[str, ...] = ()
        self._error: tuple[object, ...] = ()
        self.silent = ""
        """The address whose connection attempt timed out last. It is tried after the others."""

    async def addresses(self, *, in_a_hurry: bool) -> list[str]:
        """Raises socket.gaierror."""
        lookup = self._current_lookup()
        if not lookup.done():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(HURRY_S if in_a_hurry and self._addresses else None):
                    await asyncio.wrap_future(lookup)
        if not (found := self._addresses):
            raise socket.gaierror(*self._error)
        return sorted(found, key=lambda each: each == self.silent)

    def _current_lookup(self) -> Future[None]:
        with self._lock:
            if self._lookup is None or (self._lookup.done() and time.monotonic() >= self._reused_until):
                lookup: Future[None] = Future()
                lookup.set_running_or_notify_cancel()  # from now on, a caller's timeout cannot cancel it
                try:
                    threading.Thread(target=self._look_up, args=(lookup,), name="name lookup", daemon=True).start()
                except RuntimeError as error:
                    raise socket.gaierror(socket.EAI_AGAIN, str(error)) from error
                self._lookup = lookup
            return self._lookup

    def _look_up(self, lookup: Future[None]) -> None:
        began = time.monotonic()
        try:
            found = socket.getaddrinfo(self._host, None, type=socket.SOCK_STREAM)
            self._addresses = tuple(dict.fromkeys([_literal(each[4]) for each in found]))
        except OSError as error:
            self._error = error.args
            if error.errno != socket.EAI_AGAIN:  # while the name server is down, its last answer is the best one
                self._addresses = ()
        except ValueError:
            self._error = socket.EAI_NONAME, "not a valid host name"
        finally:
            now = time.monotonic()
            self._reused_until = now + REUSE_FACTOR * min(now - began, LOOKUP_TIMEOUT_S) * bool(self._addresses)
            lookup.set_result(None)


_NAMES: Final[dict[str, _Name]] = {}


async def connect[P: asyncio.BaseProtocol](
    factory: Callable[[], P], host: str, port: int, *, tls: SSLContext | None = None, in_a_hurry: bool = False
) -> tuple[asyncio.Transport, P]:
    """Like `loop.create_connection`. A caller that is `in_a_hurry` uses the previous addresses while a slow lookup is
    under way. It must check who answers, because such an address may have passed to another host.

    Raises:
        OSError: the name is unknown, or no address accepts the connection.
    """
    loop = asyncio.get_running_loop()
    name = _name(host)
    if name is None:
        return await loop.create_connection(factory, host, port, ssl=tls)
    failures: list[OSError] = []
    for address in await name.addresses(in_a_hurry=in_a_hurry):
        try:
            return await loop.create_connection(factory, address, port, ssl=tls, server_hostname=host if tls else None)
        except SSLError, ConnectionResetError:
            raise  # the host has answered
        except OSError as error:
            failures.append(error)
        except asyncio.CancelledError:
            name.silent = address
            raise
    # A refusal says more than the failure of an address family that this machine lacks.
    raise next((each for each in failures if isinstance(each, ConnectionRefusedError)), failures[0])


async def look_up(host: str) -> list[str]:
    """The addresses of `host`. Before a single attempt with a short timeout, this lets `connect` find them at once.

    Raises:
        OSError: the name is unknown, or the name server has not answered within `LOOKUP_TIMEOUT_S`.
    """
    name = _name(host)
    if name is None:
        return [host]
    async with asyncio.timeout(LOOKUP_TIMEOUT_S):
        return await name.addresses(in_a_hurry=False)


def is_literal(host: str) -> bool:
    """Whether `host` needs no lookup."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return not host
    return True


def _name(host: str) -> _Name | None:
    """None for an address, and on an event loop with a network and names of its own, such as a simulator's."""
    loop, usual = type(asyncio.get_running_loop()), asyncio.BaseEventLoop
    if is_literal(host) or (issubclass(loop, usual) and loop.create_connection is not usual.create_connection):
        return None
    known = _NAMES.get(host)
    is_inherited = known is not None and known.pid != os.getpid()  # uWSGI runs no fork hooks
    if is_inherited or (known is None and len(_NAMES) >= NAMES_MAX):
        _NAMES.clear()
    return _NAMES.get(host) or _NAMES.setdefault(host, _Name(host))


def _literal(address: tuple[object, ...]) -> str:
    """A link-local IPv6 address needs its interface, which is the last of four fields."""
    host, _, *ipv6 = address
    return f"{host}%{ipv6[-1]}" if ipv6 and ipv6[-1] else str(host)
