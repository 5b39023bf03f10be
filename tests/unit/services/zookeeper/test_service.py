"""Sessions, changes, reads and watches of one node's clients, without a socket and in virtual time."""

from __future__ import annotations

import asyncio

import pytest
from kazoo.security import make_digest_acl_credential

from raftkafka.model.api.znodes import AlterZkSession, SessionStep
from raftkafka.model.ids import NodeId
from raftkafka.model.zookeeper import acl
from raftkafka.model.zookeeper.acl import Acl, Identity
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.events import AddWatchMode, EventType, WatcherType
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import CreateResult, Delete, DeleteResult, SetData, SetDataResult
from raftkafka.model.zookeeper.requests import (
    AddWatch,
    Auth,
    CheckWatches,
    CloseSession,
    Done,
    Exists,
    ExistsResult,
    GetAcl,
    GetAllChildrenNumber,
    GetChildren,
    GetData,
    GetEphemerals,
    MultiRead,
    Ping,
    Reconfig,
    RemoveWatches,
    Sasl,
    SetWatches,
    Sync,
    SyncResult,
    WhoAmI,
)
from raftkafka.model.zookeeper.sessions import EXPIRED, ConnectRequest
from raftkafka.ports.consensus import OutcomeUnknownError
from tests.unit.broker.pausing import STEP_MAX, largest_step, pause_often
from tests.unit.services.zookeeper.port import NOT_ASKED, Link, Port, create, refused


@pytest.fixture
async def port(world):
    made: list[Port] = []

    async def make(**settings) -> Port:
        world.start_brokers(1)
        world.consensus.elect(1)
        await world.until(lambda: world.controller.active and world.store.image.cluster_id)
        made.append(Port(world, **settings))
        return made[-1]

    yield make
    for each in made:
        await each.service.stop()


async def test_a_session_is_negotiated_and_closed(port, world):
    here = await port()
    link = await here.connect(timeout_ms=1)
    assert (link.response.session_id, link.response.timeout_ms, len(link.response.password)) == (100, 4_000, 16)
    assert (await here.connect(timeout_ms=10**9)).response.timeout_ms == 40_000
    await here.ask(link, create("/e", mode=CreateMode.EPHEMERAL))
    assert await here.ask(link, CloseSession()) == Done()
    assert link.ended is None  # the listener closes the connection after the response
    assert world.store.image.znodes.sessions.get(100) is None
    assert world.store.image.znodes.get("/e") is None


@pytest.mark.parametrize(
    "request_", [{"last_zxid_seen": 10**9}, {"session_id": 5, "last_zxid_seen": 10**9}], ids=["new", "old"]
)
async def test_who_has_seen_more_than_this_node_is_sent_elsewhere(port, request_):
    here = await port()
    assert (await here.connect(**request_)).response is None


async def test_a_node_without_contact_to_the_controller_serves_nobody(port, world):
    here = await port()
    link = await here.connect()
    here.lease = False
    assert (await here.connect()).response is None
    await world.until(lambda: link.ended, timeout_s=3)  # before its session runs out, which takes 10 s
    assert here.service.status().serving is False


async def test_sessions_are_bounded(port):
    here = await port(sessions_max=1)
    await here.connect()
    assert (await here.connect()).response is None


@pytest.mark.parametrize(
    "request_", [{"session_id": 5}, {"session_id": -5}, {"session_id": 100, "password": b"x" * 16}]
)
async def test_a_session_that_is_over_or_somebody_elses_is_refused(port, request_):
    here = await port()
    await here.connect()
    assert (await here.connect(**request_)).response == EXPIRED


async def test_a_session_is_taken_up_by_another_connection(port):
    here = await port()
    first = await here.connect()
    await here.ask(first, create("/e", mode=CreateMode.EPHEMERAL))
    second = await here.connect(session_id=100)
    assert second.response.session_id == 100
    assert first.ended == "its client has connected again"
    here.send(first, create("/late"))
    here.service.gone(first)
    assert (await here.ask(second, Exists(path="/e"))).stat.ephemeral_owner == 100
    assert await here.ask(second, Exists(path="/late")) == refused(ZkErrorCode.NONODE)


async def test_a_session_that_moves_to_another_node_leaves_this_one(port, world):
    here = await port()
    link = await here.connect()
    request = AlterZkSession(
        broker_id=NodeId(2), session_id=100, password=bytes(16), timeout_ms=10_000, step=SessionStep.MOVE
    )
    await world.controller.handle(request)
    assert link.ended == "its client has connected to node 2"


@pytest.mark.long
async def test_a_silent_client_expires_and_one_that_is_heard_does_not(port, world):
    here = await port()
    silent, alive = await here.connect(), await here.connect()

    async def beat() -> None:
        while True:
            await asyncio.sleep(1)
            here.service.heard(alive)

    beating = asyncio.create_task(beat())
    await world.until(lambda: silent.ended)
    assert silent.ended == "its session has expired"
    await asyncio.sleep(20)
    beating.cancel()
    assert alive.ended is None
    assert set(world.store.image.znodes.sessions) == {101}


async def test_changes_are_answered_in_order_with_what_came_of_them(port, world):
    here = await port()
    link = await here.connect()
    for request in (create("/a"), create("/a"), SetData(path="/a", data=b"xy"), Delete(path="/a"), Delete(path="/a")):
        here.send(link, request)
    await world.until(lambda: len(link.told) == 5)
    assert link.told[0] == CreateResult(path="/a")
    assert link.told[1] == refused(ZkErrorCode.NODEEXISTS)
    assert isinstance(link.told[2], SetDataResult)
    assert link.told[2].stat.data_length == 2
    assert link.told[3:] == [DeleteResult(), refused(ZkErrorCode.NONODE)]
    assert link.zxid == world.store.applied_index


async def test_what_no_entry_holds_is_refused_and_the_session_goes_on(port):
    here = await port()
    link = await here.connect()
    assert await here.ask(link, create("/a", data=bytes(1 << 20))) == refused(ZkErrorCode.BADARGUMENTS)
    assert await here.ask(link, create("/a")) == CreateResult(path="/a")


async def test_a_change_of_unknown_outcome_ends_the_connection_and_none_behind_it_takes_effect(port, world):
    here = await port()
    link = await here.connect()
    world.consensus.failures = [OutcomeUnknownError("who knows")]
    here.send(link, create("/a"))
    here.send(link, create("/b"))
    await world.until(lambda: link.ended)
    await asyncio.sleep(5)
    assert link.told == []
    assert world.store.image.znodes.get("/b") is None


async def test_a_sync_is_answered_behind_what_was_committed(port):
    here = await port()
    link = await here.connect()
    assert await here.ask(link, Sync(path="/any")) == SyncResult(path="/any")


async def test_an_event_comes_before_the_answer_that_shows_the_change(port, world):
    here = await port()
    link = await here.connect()
    assert await here.ask(link, Exists(path="/a", watch=True)) == refused(ZkErrorCode.NONODE)
    here.send(link, create("/a"))
    await world.until(lambda: len(link.told) == 3)
    assert link.told[1:] == [(EventType.NODE_CREATED, "/a"), CreateResult(path="/a")]


async def test_watches_of_topics_hear_of_them(port, world):
    here = await port()
    link = await here.connect()
    await here.ask(link, GetChildren(path="/brokers/topics", watch=True))
    world.create("orders", 1)
    assert (EventType.NODE_CHILDREN_CHANGED, "/brokers/topics") in link.told
    assert (await here.ask(link, GetChildren(path="/brokers/topics"))).children == ("orders",)


async def test_persistent_watches_are_added_found_and_removed(port):
    here = await port()
    link = await here.connect()
    assert await here.ask(link, AddWatch(path="/", mode=AddWatchMode.PERSISTENT_RECURSIVE)) == Done()
    await here.ask(link, create("/a"))
    await here.ask(link, create("/a/b"))
    assert [each for each in link.told if isinstance(each, tuple)] == [
        (EventType.NODE_CREATED, "/a"),
        (EventType.NODE_CREATED, "/a/b"),
    ]
    kind = WatcherType.PERSISTENT_RECURSIVE
    assert await here.ask(link, CheckWatches(path="/", kind=kind)) == Done()
    assert await here.ask(link, CheckWatches(path="/", kind=WatcherType.DATA)) == refused(ZkErrorCode.NOWATCHER)
    assert await here.ask(link, RemoveWatches(path="/", kind=kind)) == Done()
    assert await here.ask(link, RemoveWatches(path="/", kind=kind)) == refused(ZkErrorCode.NOWATCHER)


async def test_watches_are_bounded_and_go_with_their_connection(port):
    here = await port(watches_max=2)
    link, other = await here.connect(), await here.connect()
    for path in ("/a", "/b"):
        await here.ask(link, Exists(path=path, watch=True))
    assert await here.ask(other, Exists(path="/c", watch=True)) == refused(ZkErrorCode.QUOTAEXCEEDED)
    many = SetWatches(relative_zxid=0, exist=("/c",))
    assert await here.ask(other, many) == refused(ZkErrorCode.QUOTAEXCEEDED)
    assert here.service.status().watches == 2
    assert here.service.sessions()[0].watches == ("/a", "/b")
    here.service.gone(link)
    assert await here.ask(other, many) == Done()


async def test_who_was_away_hears_what_happened_meanwhile(port, world):
    here = await port()
    link = await here.connect()
    for path in ("/same", "/changed", "/parent", "/gone"):
        await here.ask(link, create(path))
    since = world.store.applied_index
    await here.ask(link, SetData(path="/changed", data=b"x"))
    await here.ask(link, create("/parent/child"))
    await here.ask(link, Delete(path="/gone"))
    await here.ask(link, create("/came"))
    del link.told[:]
    every = ("/same", "/changed", "/parent", "/gone")
    request = SetWatches(relative_zxid=since, data=every, child=every, exist=("/came", "/never"), persistent=("/p",))
    assert await here.ask(link, request) == Done()
    assert link.told[:-1] == [
        (EventType.NODE_DATA_CHANGED, "/changed"),
        (EventType.NODE_DELETED, "/gone"),
        (EventType.NODE_CREATED, "/came"),
        (EventType.NODE_CHILDREN_CHANGED, "/parent"),
        (EventType.NODE_DELETED, "/gone"),
    ]
    del link.told[:]
    await here.ask(link, SetData(path="/same", data=b"x"))
    await here.ask(link, create("/never"))
    await here.ask(link, create("/p"))
    assert [each for each in link.told if isinstance(each, tuple)] == [
        (EventType.NODE_DATA_CHANGED, "/same"),
        (EventType.NODE_CREATED, "/never"),
        (EventType.NODE_CREATED, "/p"),
    ]


async def test_reads_see_the_tree(port):
    here = await port()
    link = await here.connect()
    await here.ask(link, create("/a", data=b"data"))
    await here.ask(link, create("/a/b", data=None))
    await here.ask(link, create("/a/b/c", mode=CreateMode.EPHEMERAL))
    assert (await here.ask(link, GetData(path="/a"))).data == b"data"
    assert (await here.ask(link, GetData(path="/a/b"))).data is None
    assert (await here.ask(link, GetChildren(path="/a", with_stat=True))).stat.num_children == 1
    assert (await here.ask(link, GetChildren(path="/a"))).stat is None
    assert (await here.ask(link, GetAllChildrenNumber(path="/a"))).count == 2
    for prefix, found in (("/", ("/a/b/c",)), ("", ("/a/b/c",)), ("/a/b", ("/a/b/c",)), ("/x", ())):
        assert (await here.ask(link, GetEphemerals(prefix=prefix))).paths == found
    many = await here.ask(link, MultiRead(reads=(GetData(path="/a"), GetChildren(path="/x"))))
    assert many.results[0].data == b"data"
    assert many.results[1] == refused(ZkErrorCode.NONODE)


@pytest.mark.long
async def test_an_answer_to_many_reads_is_bounded(port):
    here = await port()
    link = await here.connect()
    await here.ask(link, create("/a", data=bytes(1 << 19)))
    few = await here.ask(link, MultiRead(reads=(GetData(path="/a"),) * 7))
    assert len(few.results) == 7
    assert await here.ask(link, MultiRead(reads=(GetData(path="/a"),) * 9)) == refused(ZkErrorCode.QUOTAEXCEEDED)
    many = (GetChildren(path="/"), GetChildren(path="/x"), GetData(path="/")) * 100_000
    assert await here.ask(link, MultiRead(reads=many)) == refused(ZkErrorCode.QUOTAEXCEEDED)


@pytest.mark.long
@pytest.mark.parametrize(
    "path", ["a", "/a/", "//", "/x", "//a", "//consumers", "/a//b", "/./a", "/a/../a", "///a", "/\ufffd"]
)
async def test_what_is_no_node_is_none(port, path):
    here = await port()
    link = await here.connect()
    await here.ask(link, create("/a"))
    await here.ask(link, create("/a/b"))
    every = (Exists, GetData, GetChildren, GetAcl, GetAllChildrenNumber, Delete)
    for request in [each(path=path) for each in every]:
        assert await here.ask(link, request) == refused(
            ZkErrorCode.NONODE if path != "a" or not isinstance(request, Delete) else ZkErrorCode.BADARGUMENTS
        )
    assert await here.ask(link, Exists(path="/\0")) == refused(ZkErrorCode.BADARGUMENTS)


async def test_the_root_has_a_second_name_for_those_who_read(port):
    here = await port()
    link = await here.connect()
    for read in (Exists, GetData, GetChildren, GetAcl, GetAllChildrenNumber):
        assert await here.ask(link, read(path="")) == await here.ask(link, read(path="/"))


async def test_rights_are_those_that_a_client_has_proved(port):
    here = await port()
    owner, stranger = await here.connect(), await here.connect(Link("10.0.0.7"))
    assert await here.ask(owner, Auth(scheme="digest", auth=b"bob:secret")) == Done()
    own = (Acl(perms=acl.ALL, scheme="auth", id=""),)
    assert await here.ask(owner, create("/own", acl=own)) == CreateResult(path="/own")
    hashed = (await here.ask(owner, GetAcl(path="/own"))).acl
    assert hashed == (Acl(perms=acl.ALL, scheme="digest", id=make_digest_acl_credential("bob", "secret")),)
    for read in (Exists, GetData, GetAcl, GetChildren, GetAllChildrenNumber):
        assert await here.ask(stranger, read(path="/own")) == refused(ZkErrorCode.NOAUTH)
    many = await here.ask(stranger, MultiRead(reads=(GetData(path="/own"), GetChildren(path="/own"))))
    assert many.results == (refused(ZkErrorCode.NOAUTH),) * 2
    assert await here.ask(stranger, SetData(path="/own", data=b"")) == refused(ZkErrorCode.NOAUTH)
    shown = (Acl(perms=acl.READ, scheme="ip", id="10.0.0.0/24"), *hashed)
    await here.ask(owner, create("/shown", acl=shown))
    assert (await here.ask(stranger, GetAcl(path="/shown"))).acl[1].id == "bob:x"
    assert isinstance(await here.ask(stranger, Exists(path="/shown")), ExistsResult)
    assert (await here.ask(owner, WhoAmI())).identities == (
        Identity(scheme="ip", id="10.0.0.9"),
        Identity(scheme="digest", id="bob"),
    )
    for scheme, proof in (("kerberos", b"x"), ("digest", b"\xff"), ("super", b"x")):
        assert await here.ask(stranger, Auth(scheme=scheme, auth=proof)) == refused(ZkErrorCode.AUTHFAILED)


async def test_watches_that_are_set_again_tell_nothing_of_what_may_not_be_read(port):
    here = await port()
    owner, stranger = await here.connect(), await here.connect()
    await here.ask(owner, Auth(scheme="digest", auth=b"bob:secret"))
    await here.ask(owner, create("/own", acl=(Acl(perms=acl.ALL, scheme="auth", id=""),)))
    again = SetWatches(relative_zxid=0, data=("/own",), exist=("/own",), child=("/own",))
    for link, events in ((stranger, []), (owner, ["DATA_CHANGED", "CREATED", "CHILDREN_CHANGED"])):
        link.told.clear()
        await here.ask(link, again)
        assert link.told == [*[(EventType[f"NODE_{each}"], "/own") for each in events], Done()]


async def test_statistics_of_a_quota_are_those_of_the_tree(port):
    here = await port()
    link = await here.connect()
    quota = "/zookeeper/quota/app"
    for path, data in (
        ("/app", b"ab"),
        (quota, b""),
        (f"{quota}/zookeeper_limits", b"count=1,bytes=1,countHardLimit=1"),
    ):
        assert await here.ask(link, create(path, data=data)) == CreateResult(path=path)
    statistics = f"{quota}/zookeeper_stats"
    await here.ask(link, create(statistics, data=b"count=0,bytes=0"))
    await here.ask(link, create("/app/one", data=bytes(99)))
    found = await here.ask(link, GetData(path=statistics))
    assert (found.data, found.stat.data_length, found.stat.version) == (b"count=2,bytes=101", 17, 0)
    assert (await here.ask(link, Exists(path=statistics))).stat == found.stat
    assert (await here.ask(link, MultiRead(reads=(GetData(path=statistics),)))).results == (found,)
    await here.ask(link, Delete(path="/app/one"))
    assert (await here.ask(link, GetData(path=statistics))).data == b"count=1,bytes=2"


async def test_nobody_hears_of_what_he_may_not_read(port):
    # CVE-2024-23944: a watch on a readable znode leaked events from protected znodes below it.
    here = await port()
    owner, stranger = await here.connect(), await here.connect()
    await here.ask(owner, Auth(scheme="digest", auth=b"bob:secret"))
    own = (Acl(perms=acl.ALL, scheme="auth", id=""),)
    await here.ask(owner, create("/open"))
    await here.ask(stranger, AddWatch(path="/open", mode=AddWatchMode.PERSISTENT_RECURSIVE))
    await here.ask(owner, AddWatch(path="/open", mode=AddWatchMode.PERSISTENT_RECURSIVE))
    stranger.told.clear()
    owner.told.clear()
    await here.ask(owner, create("/open/own", acl=own))
    await here.ask(stranger, Exists(path="/open/own", watch=True))
    await here.ask(owner, SetData(path="/open/own", data=b"1"))
    await here.ask(owner, create("/open/own/below"))
    await here.ask(owner, Delete(path="/open/own/below"))
    await here.ask(owner, Delete(path="/open/own"))
    events = [each for each in owner.told if isinstance(each, tuple)]
    assert [kind for kind, _ in events] == [
        EventType.NODE_CREATED,
        EventType.NODE_DATA_CHANGED,
        EventType.NODE_CREATED,
        EventType.NODE_DELETED,
        EventType.NODE_DELETED,
    ]
    heard = [each for each in stranger.told if isinstance(each, tuple)]
    assert heard == [(EventType.NODE_CREATED, "/open/own/below"), (EventType.NODE_DELETED, "/open/own/below")]


async def test_what_is_not_there_says_so(port):
    here = await port()
    link = await here.connect()
    reconfig = Reconfig(joining="", leaving="", new_members="", config_id=0)
    assert await here.ask(link, reconfig) == refused(ZkErrorCode.RECONFIGDISABLED)
    assert await here.ask(link, Sasl(token=b"")) == refused(ZkErrorCode.AUTHFAILED)
    assert await here.ask(link, Ping()) == Done()


async def test_who_leaves_while_his_session_is_made_is_forgotten(port, world):
    here = await port()
    link = Link()
    here.service.connect(link, ConnectRequest(timeout_ms=4_000), lambda response: setattr(link, "response", response))
    here.service.gone(link)
    await world.until(lambda: len(world.store.image.znodes.sessions))
    await world.until(lambda: not len(world.store.image.znodes.sessions))
    assert link.response is NOT_ASKED
    assert here.service.status().sessions == 0


async def test_many_events_go_out_in_slices_and_before_any_read_that_shows_their_change(port):
    here = await port()
    owner, watcher = await here.connect(), await here.connect()
    for each in range(100):
        await here.ask(owner, create(f"/e{each}", mode=CreateMode.EPHEMERAL))
    await here.ask(watcher, AddWatch(path="/", mode=AddWatchMode.PERSISTENT_RECURSIVE))
    watcher.told.clear()
    pause_often()
    here.send(owner, CloseSession())
    assert await largest_step(watcher.told.__len__, 1) < STEP_MAX
    here.send(watcher, Exists(path="/e99"))
    assert await largest_step(watcher.told.__len__, 101) < STEP_MAX
    assert watcher.told == [
        *[(EventType.NODE_DELETED, f"/e{each}") for each in range(100)],
        refused(ZkErrorCode.NONODE),
    ]
