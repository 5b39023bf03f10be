"""Each caller has a context of its own, which stays open while a request needs it."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

from raftkafka.console.callers import CALLERS_MAX, Callers
from raftkafka.console.node import ConsoleNode, NodeFacts
from raftkafka.ports.access import Caller


def callers_and_open_views():
    views = []

    def view_of(caller):
        views.append(caller)
        return SimpleNamespace(watch=lambda told: lambda: views.remove(caller))

    sessions = SimpleNamespace(login_required=True)
    facts = NodeFacts(node_id=1, cluster_id=lambda: "c", has_acls=True, sessions=sessions, clock=None)
    node = ConsoleNode(facts=facts, address=lambda: ("localhost", 0), view_of=view_of, connect_as=lambda caller: None)
    return Callers(node), views


def context_of(callers, user, address="a", **more):
    with callers.serving(Caller(user=user, address=address, **more)) as context:
        return context


async def test_only_the_same_user_at_the_same_address_shares_a_context():
    callers, views = callers_and_open_views()
    alice = context_of(callers, "alice")
    assert context_of(callers, "alice", session_id="another") is alice
    for other in (context_of(callers, "bob"), context_of(callers, "alice", "b"), context_of(callers, None)):
        assert all(getattr(other, each) is not getattr(alice, each) for each in ("clients", "lag", "live", "broker"))
    await callers.stop()
    assert views == []


async def test_an_open_stream_keeps_its_context_while_idle_ones_are_closed():
    callers, views = callers_and_open_views()
    with callers.serving(Caller(user="alice", address="a")) as streaming:
        for number in range(2 * CALLERS_MAX):
            context_of(callers, f"user-{number}")
        await asyncio.sleep(0)
        assert len(views) == CALLERS_MAX
        assert context_of(callers, "alice") is streaming
    await callers.stop()
