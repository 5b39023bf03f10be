"""`addauth` at a ZooKeeper port with authorization."""

from __future__ import annotations

import json
import logging

import pytest

from raftkafka.model.errors import LoginUndecidedError
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.ops import ErrorResult
from raftkafka.model.zookeeper.requests import Auth, Done, Sync, SyncResult


class Guard:
    def __init__(self):
        self.asked_for = []
        self.deleted = set()

    def has_password(self, user):
        return user not in self.deleted

    async def is_password(self, user, password):
        if user == "early":
            raise LoginUndecidedError("not yet")
        return password == "right"

    def may(self, user, host, *, change):
        self.asked_for.append(user)
        return True


ALICE = Auth(scheme="digest", auth=b"alice:right")


async def test_requests_behind_a_login_wait_for_it_and_the_login_may_be_repeated(port):
    await port.start(guard=(guard := Guard()))
    client = await port.connect()
    client.send(Sync(path="/"), ALICE, Sync(path="/"), ALICE, Sync(path="/"))
    assert await client.answers(5) == [SyncResult(path="/"), Done()] * 2 + [SyncResult(path="/")]
    assert guard.asked_for == ["ANONYMOUS", "alice", "alice"]


async def test_a_session_ends_with_its_user(port):
    await port.start(guard=(guard := Guard()))
    client = await port.connect()
    client.send(ALICE, Sync(path="/"))
    assert await client.answers(2) == [Done(), SyncResult(path="/")]
    guard.deleted.add("alice")
    client.send(Sync(path="/"))
    assert await client.answers(1) == [ErrorResult(code=ZkErrorCode.NOAUTH)]


async def test_an_undecided_login_loses_its_connection_without_a_verdict(port, service):
    await port.start(guard=Guard())
    client = await port.connect()
    client.send(Auth(scheme="digest", auth=b"early:right"), Sync(path="/"))
    assert await client.next() is None
    assert service.asked == []


@pytest.mark.parametrize(
    ("scheme", "credentials", "claimed"),
    [
        ("digest", b"alice:wrong", "alice"),
        ("digest", b"bob:right", "bob"),
        ("digest", b"right", ""),
        ("x", b"a:right", ""),
    ],
)
async def test_a_failed_second_login_ends_the_connection_and_is_audited(
    port, service, caplog, scheme, credentials, claimed
):
    caplog.set_level(logging.INFO, "raftkafka.audit")
    await port.start(guard=Guard())
    client = await port.connect()
    client.send(ALICE, Auth(scheme=scheme, auth=credentials), Sync(path="/"))
    assert await client.answers(2) == [Done(), ErrorResult(code=ZkErrorCode.AUTHFAILED)]
    assert await client.next() is None
    assert service.asked == [ALICE]
    [line] = [json.loads(each.message) for each in caplog.records if each.name == "raftkafka.audit"]
    assert (line["event"], line["principal"], line["user"]) == ("login refused", "User:alice", claimed)
    assert "right" not in caplog.text
