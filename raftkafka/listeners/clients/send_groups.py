"""Collects the small responses of a busy turn, and lets a thread send them while the loop serves the next requests.

Layer 4. A write to a socket runs the network stack, which takes a quarter of the time of a small request (ADR 41).
Invariant: a response waits here no longer than until the next iteration of the loop.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.broker.turns import turns
from raftkafka.ports.sender import GroupMember, SendGroup

WAITING_MIN: Final = 8
"""With fewer jobs waiting, the loop would be idle while the thread sends, and the responses would only be late."""
GROUP_MAX: Final = 24


class SendGroups:
    """The open group of one listener."""

    __slots__ = ("_group", "_members", "_new_group", "waiting")

    def __init__(self, new_group: Callable[[], SendGroup]) -> None:
        self._new_group = new_group
        self._group: SendGroup | None = None
        self._members: list[GroupMember] = []
        self.waiting = turns().new
        """The jobs that wait for their turn. While there are none, a response is not worth adding."""

    def add(self, member: GroupMember, socket: int, content: bytes) -> bool:
        """False if the caller must write `content` itself. Otherwise `member` is called back, but not from here."""
        if len(self._members) == GROUP_MAX:
            self._start()
        group = self._group
        if group is None:
            if len(self.waiting) < WAITING_MIN:
                return False
            group = self._group = self._new_group()
            asyncio.get_running_loop().call_soon(self._start)
        try:
            group.add(socket, content)
        except OSError:
            return False
        self._members.append(member)
        return True

    def _start(self) -> None:
        group, members = self._group, self._members
        self._group, self._members = None, []
        if group is not None and members:
            group.start(partial(_tell, members))


def _tell(members: list[GroupMember], rests: list[bytes]) -> None:
    for member, rest in zip(members, rests, strict=True):
        member.on_group_sent(rest)
