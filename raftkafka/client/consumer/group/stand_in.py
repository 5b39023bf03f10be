"""Sends heartbeats while the application blocks the event loop.

A thread pings the loop and opens its own connection only if the loop does not respond. A handler may therefore block
for up to `max_poll_interval_ms`, as with clients that always use a heartbeat thread. Invariant: the thread reads the
loop's state but never changes it.
"""

from __future__ import annotations

import asyncio
import logging
import threading
import time
from collections.abc import Callable

from raftkafka.client.connection.address import Address
from raftkafka.client.connection.blocking import BlockingConnection
from raftkafka.client.consumer.group.member import Identity, farewell_of, heartbeat_of
from raftkafka.client.consumer.group.settings import GroupSettings
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen

_log = logging.getLogger("raftkafka.client")


@frozen
class Post:
    """The thread's snapshot of the member, its coordinator, and the time of the last poll.

    The time is in monotonic seconds; it is None while the application waits in a poll and other code blocks the loop.
    """

    identity: Identity
    coordinator: Address
    polled_at: float | None


def has_sockets(loop: asyncio.AbstractEventLoop) -> bool:
    """Whether the loop uses real sockets. A thread cannot use a simulated loop's network and clock."""
    return type(loop).add_reader is not asyncio.AbstractEventLoop.add_reader


class StandIn:
    """The heartbeat thread, which runs from `start` to `stop` and is used once.

    `post` is None while there is no session to keep. `interval_s` changes if the coordinator sets the interval.
    """

    def __init__(
        self, *, settings: GroupSettings, post: Callable[[], Post | None], interval_s: Callable[[], float]
    ) -> None:
        self._settings = settings
        self._post = post
        self._loop = asyncio.get_running_loop()
        self._interval_s = interval_s
        self._stopped = threading.Event()

    def start(self) -> None:
        name = f"raftkafka-heartbeats-{self._settings.group_id}"
        threading.Thread(target=self._watch, name=name, daemon=True).start()

    def stop(self) -> None:
        """Returns at once; the thread ends soon."""
        self._stopped.set()

    def _watch(self) -> None:
        # Check three times per interval, so that the first heartbeat is early enough even for short sessions.
        while not self._stopped.wait(step_s := self._interval_s() / 3):
            turned = threading.Event()
            try:
                self._loop.call_soon_threadsafe(turned.set)
            except RuntimeError:
                return  # the loop is closed
            if not turned.wait(step_s):
                self._keep_session(turned)

    def _keep_session(self, turned: threading.Event) -> None:
        """Send heartbeats until the loop runs again."""
        connection: BlockingConnection | None = None
        blocked_at = time.monotonic()
        try:
            while not turned.is_set() and not self._stopped.is_set():
                post = self._post()
                if post is None:
                    return
                if connection is None:
                    connection = BlockingConnection(
                        post.coordinator,
                        client_id="raftkafka-heartbeats",
                        timeout_s=self._settings.session_timeout_ms / 1000,
                        security=self._settings.security,
                    )
                idle_since = blocked_at if post.polled_at is None else post.polled_at
                if time.monotonic() - idle_since > self._settings.max_poll_interval_ms / 1000:
                    self._leave(connection, post.identity)
                    turned.wait()
                    return
                connection.request(heartbeat_of(self._settings, post.identity))
                turned.wait(self._interval_s())
        except RaftKafkaError as error:
            _log.debug(
                "group %s: a heartbeat failed while the event loop was blocked: %s", self._settings.group_id, error
            )
        finally:
            if connection is not None:
                connection.close()

    def _leave(self, connection: BlockingConnection, identity: Identity) -> None:
        """Leave when the application has stopped polling, like `Heartbeats`."""
        request = farewell_of(
            self._settings, identity, f"no poll for more than {self._settings.max_poll_interval_ms} ms"
        )
        if request is not None:
            connection.request(request)
