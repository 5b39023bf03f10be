"""Logins with passwords over HTTP: their limit, their end, and the audit log."""

from __future__ import annotations

import asyncio
import json
import logging
from base64 import b64encode

import pytest

from raftkafka.listeners.http import access as access_module
from raftkafka.listeners.http.access import Access
from raftkafka.listeners.http.attempts import FAILURES_MAX
from raftkafka.listeners.http.refusals import DETAILS_MAX, OMITTED
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.access import TooManyFailuresError
from tests.unit.listeners.http.conftest import COOKIE, exchange, request_of, status


class Users:
    """Each user's password is the name. A check suspends, as the real one does."""

    def __init__(self):
        self.passwords = {"alice": "alice", "bob": "bob"}
        self.checks = 0

    async def is_right(self, user, password):
        self.checks += 1
        is_right = self.passwords.get(user) == password
        await asyncio.sleep(0)
        return is_right

    def credential(self, user):
        return f"stored {self.passwords.get(user)}".encode()


@pytest.fixture
def users():
    return Users()


@pytest.fixture
def access(users):
    return Access(token=b"the token", cookie_name=COOKIE, now=lambda: 0.0, users=users)


@pytest.fixture
def audited(caplog, monkeypatch):
    logger = logging.getLogger("raftkafka.audit")
    monkeypatch.setattr(logger, "propagate", False)
    monkeypatch.setattr(logger, "handlers", [caplog.handler])
    caplog.set_level(logging.INFO, logger=logger.name)
    return lambda: [json.loads(each.getMessage()) for each in caplog.records if each.name == logger.name]


def basic(user, password):
    return {"Authorization": f"Basic {b64encode(f'{user}:{password}'.encode()).decode()}"}


async def test_good_logins_do_not_reset_the_limit(access):
    for _ in range(FAILURES_MAX):
        assert await access.is_password("alice", "alice", "a")
        assert access.is_token("the token", "a")
        assert not await access.is_password("bob", "wrong", "a")
    with pytest.raises(TooManyFailuresError):
        await access.is_password("bob", "bob", "a")


async def test_parallel_attempts_count_like_sequential_ones(access, users):
    attempts = [access.is_password("bob", f"wrong-{each}", "a") for each in range(100)]
    verdicts = await asyncio.gather(*attempts, return_exceptions=True)
    assert users.checks == verdicts.count(False) == FAILURES_MAX


async def test_parallel_good_logins_are_not_limited(access):
    assert all(await asyncio.gather(*[access.is_password("bob", "bob", "a") for _ in range(100)]))


async def test_an_attempt_counts_although_its_client_hangs_up(access):
    for _ in range(FAILURES_MAX):
        attempt = asyncio.ensure_future(access.is_password("bob", "wrong", "a"))
        await asyncio.sleep(0)
        attempt.cancel()
        await asyncio.gather(attempt, return_exceptions=True)
    with pytest.raises(TooManyFailuresError):
        await access.is_password("bob", "wrong", "a")


@pytest.mark.parametrize("password", ["another", None])
async def test_a_login_ends_with_its_password(access, users, password):
    def caller(cookie):
        return access.caller(cookie=cookie, bearer=None, address="a")

    alice, bob, operator = [access.new_session(logged_in=True, user=each) for each in ("alice", "bob", None)]
    callers = [caller(alice), await access.caller_with_password("alice", "alice", "a"), caller(bob), caller(operator)]
    assert all(map(access.holds, callers))
    users.passwords.update(alice=password, admin=password)
    assert list(map(access.holds, callers)) == [False, False, True, True]
    users.passwords["alice"] = "alice"
    assert caller(alice).user is None, "an ended session stays ended"


async def test_a_password_that_changes_during_its_check_is_wrong(access, users):
    attempt = asyncio.ensure_future(access.is_password("alice", "alice", "a"))
    await asyncio.sleep(0)
    users.passwords["alice"] = "another"
    assert not await attempt


def test_one_user_cannot_log_the_others_out(access, monkeypatch):
    monkeypatch.setattr(access_module, "SESSIONS_MAX", 3)
    first = access.new_session(logged_in=True, user="alice")
    for _ in range(10):
        access.new_session(logged_in=True, user="bob")
    assert access.caller(cookie=first, bearer=None, address="a").user == "alice"


async def test_every_refusal_is_audited_with_user_address_and_listener(make, users, audited):
    world = await make(users=users)
    cookie = {"Cookie": f"{COOKIE}={world.access.new_session(logged_in=True, user='alice')}"}
    change = {"method": "POST", "body": b"{}", "Content_Type": "application/json"}
    for options, principal, claimed, reason in (
        ({}, "ANONYMOUS", None, "LOGIN_REQUIRED"),
        ({**cookie, **change}, "alice", None, "CSRF_TOKEN_INVALID"),
        ({**cookie, "host": "other.example"}, "alice", None, "MISDIRECTED_REQUEST"),
        ({**cookie, "Sec_Fetch_Site": "cross-site", "method": "HEAD"}, "alice", None, "FORBIDDEN_ORIGIN"),
        ({**basic("bob", "bob"), **change, "Origin": "http://other.example"}, "bob", None, "FORBIDDEN_ORIGIN"),
        ({**basic("bob", "bob"), "host": "other.example"}, "ANONYMOUS", "bob", "MISDIRECTED_REQUEST"),
    ):
        await exchange(world.port, request_of("/api/v1/topics?search=x", **options))
        line = audited()[-1]
        assert (line["principal"], line.get("user"), line["reason"]) == (f"User:{principal}", claimed, reason)
        assert (line["event"], line["host"], line["listener"]) == ("refused", "127.0.0.1", "HTTP")
        assert line["api"] == f"{options.get('method', 'GET')} /api/v1/topics"
    assert len(audited()) == 6


@pytest.mark.parametrize("credentials", [b"a-secret", b"a-secret:"])
async def test_a_secret_in_place_of_the_user_is_not_audited(make, users, audited, credentials):
    world = await make(users=users)
    await exchange(world.port, request_of("/api/v1/topics", Authorization=f"Basic {b64encode(credentials).decode()}"))
    assert audited()
    assert "a-secret" not in str(audited())


async def test_failed_and_limited_logins_are_audited_without_their_secrets(make, users, audited):
    world = await make(users=users, token=b"the token")
    await exchange(world.port, request_of("/api/v1/topics", Authorization="Bearer a-secret"))
    for _ in range(FAILURES_MAX):
        await exchange(world.port, request_of("/api/v1/topics", **basic("mallory", "a-secret")))
    assert [(each["user"], each["mechanism"], each["reason"]) for each in audited() if "mechanism" in each] == [
        ("", "token", "wrong credentials"),
        ("mallory", "password", "wrong credentials"),
        ("mallory", "password", "too many failed logins"),
    ]
    assert (audited()[-1]["user"], audited()[-1]["reason"]) == ("mallory", "TOO_MANY_REQUESTS")
    assert "a-secret" not in str(audited())


async def test_a_client_without_a_login_cannot_flood_the_audit_log(access, audited):
    attempts = [access.is_password(f"user-{each}", "wrong", "a") for each in range(2 * DETAILS_MAX)]
    await asyncio.gather(*attempts, return_exceptions=True)
    assert [each["user"] for each in audited()[DETAILS_MAX:]] == [OMITTED]


async def test_guarded_metrics_need_a_login_and_the_right(make, users):
    def check(caller):
        if caller.user == "bob":
            raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "no")

    world = await make(users=users, check_metrics=check)
    for login, expected in (
        ({}, 401),
        (basic("alice", "wrong"), 401),
        (basic("bob", "bob"), 403),
        (basic("alice", "alice"), 200),
    ):
        assert status(await exchange(world.port, request_of("/metrics", **login))) == expected
    for path in ("/health/live", "/health/ready"):
        assert status(await exchange(world.port, request_of(path))) == 200
