"""When a token is shared, replaced and dropped. Failures of the issuer are in `test_outside_services.py`."""

from __future__ import annotations

import asyncio
import threading
import time
from itertools import count

import pytest

from raftkafka.adapters.peers.sources import KafkaSources
from raftkafka.client.connection.issued_token import UNKNOWN_LIFETIME_S, token_in
from raftkafka.client.connection.login import RENEWED_AT, Login
from raftkafka.client.connection.tokens import Issuer
from raftkafka.client.types import AuthenticationFailedError, NoTokenError
from raftkafka.model.api.links import SourceAccess, SourceTokens
from raftkafka.model.api.sasl import SaslAuthenticateResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ErrorCode
from raftkafka.operations.client_properties.security import options_of
from tests.support.outside_services import Clock, response, serving
from tests.support.security.issuers import token


class Client:
    """Its issuer hands out the tokens t1, t2 and so on, each for 100 s."""

    def __init__(self, service):
        self.service, self.clock, self._numbers = service, Clock(), count(1)
        self.fields = {"expires_in": 100}
        service.answer = self.issue
        self.issuer = Issuer(SourceTokens(url=service.url), None, timing=self.clock.timing)
        self._login = Login(mechanism="OAUTHBEARER", user=None, password=None, token=self.issuer)

    def issue(self, _target):
        return response(200, {"access_token": f"t{next(self._numbers)}", **self.fields})

    async def log_in(self, at, *, is_accepted=True, session_s=0):
        """The token that the broker has got."""
        self.clock.now, sent = at, []

        async def broker(message):
            sent.append(message.decode().split("Bearer ")[1].strip("\x01"))
            if is_accepted:
                return SaslAuthenticateResponse(session_lifetime_ms=round(session_s * 1000))
            return SaslAuthenticateResponse(error_code=ErrorCode.SASL_AUTHENTICATION_FAILED)

        await self._login.prepare(timeout_s=60)
        await self._login.authenticate(broker)
        return sent[0]


@pytest.fixture
def client(monkeypatch):
    monkeypatch.setattr("raftkafka.client.connection.tokens.RENEWAL_WAIT_S", 60)
    with serving(bytes) as service:
        yield Client(service)


async def test_all_connections_share_one_request_and_its_token_until_it_nears_its_end(client):
    assert await asyncio.gather(*[client.log_in(0) for _ in range(10)]) == ["t1"] * 10
    assert [await client.log_in(at) for at in (79, 80, 159)] == ["t1", "t2", "t2"]
    assert len(client.service.requests) == 2


@pytest.mark.parametrize("at", [0, 5_000, 7_999])
async def test_a_session_that_ends_with_its_token_is_renewed_with_the_next(client, at):
    client.fields = {"expires_in": 10_000}
    await client.log_in(0)
    assert await client.log_in(at, session_s=10_000 - at) == "t1"
    assert await client.log_in(at + RENEWED_AT * (10_000 - at)) == "t2"


async def test_sessions_reveal_an_end_that_the_issuer_has_not_told(client):
    client.fields = {}
    assert [await client.log_in(at, session_s=20 - at) for at in (0, 17, 19.5)] == ["t1", "t1", "t2"]


async def test_short_sessions_do_not_shorten_a_token(client):
    assert {await client.log_in(at, session_s=3) for at in range(0, 79, 2)} == {"t1"}


@pytest.mark.parametrize("status", [401, 503])
async def test_a_valid_token_outlasts_its_issuer_and_a_running_client_recovers(client, status):
    await client.log_in(0)
    client.service.answer = lambda _: response(status)
    assert [await client.log_in(at) for at in (80, 80, 90)] == ["t1"] * 3
    assert len(client.service.requests) == 3
    with pytest.raises(NoTokenError, match=f"HTTP {status}") as raised:
        await client.log_in(99.5)
    assert not raised.value.is_final
    client.service.answer = client.issue
    assert await client.log_in(200) == "t2"


async def test_retrying_callers_do_not_flood_an_issuer_that_is_down(client):
    client.service.answer = lambda _: response(503)
    for tenths in range(600):
        with pytest.raises(NoTokenError):
            await client.log_in(tenths / 10)
    assert 10 <= len(client.service.requests) <= 12


async def test_a_token_that_a_broker_no_longer_accepts_is_replaced_without_a_fatal_error(client):
    await client.log_in(0)
    with pytest.raises(NoTokenError, match="no longer accepts") as raised:
        await client.log_in(10, is_accepted=False)
    assert not raised.value.is_final
    assert await client.log_in(10) == "t2"


async def test_a_broker_that_refuses_every_token_causes_ever_fewer_requests(client):
    client.fields = {"expires_in": 3_600}
    for at in range(200):
        with pytest.raises(AuthenticationFailedError):
            await client.log_in(at, is_accepted=False)
    assert len(client.service.requests) == 9  # at 0, 1, 3, 7, 15, 31, 63, 123 and 183 s


async def test_a_slow_answer_serves_the_login_after_the_one_that_gave_up(client):
    may_answer = threading.Event()
    client.service.answer = lambda target: may_answer.wait() and client.issue(target)
    try:
        with pytest.raises(NoTokenError, match=r"the issuer .*: no answer in time"):
            await client.issuer.token(retry_s=0, timeout_s=0.01)
    finally:
        may_answer.set()
    assert (await client.log_in(0), len(client.service.requests)) == ("t1", 1)


def test_clients_on_different_loops_share_a_token(client):
    def log_in(at):
        with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
            return runner.run(client.log_in(at))

    assert [log_in(at) for at in (0, 1, 100)] == ["t1", "t1", "t2"]


@pytest.mark.parametrize(
    ("expires_in", "exp_in", "lifetime_s"),
    [
        ("3600", None, 3_600),
        (None, 7_200, 7_200),
        (3_600, 7_200, 3_600),
        (7_200, 3_600, 3_600),
        (3_600, -10, 3_600),
        *[(each, None, UNKNOWN_LIFETIME_S) for each in (None, 0, -1, "soon", "nan", "inf", [], 10**400)],
    ],
    ids=lambda each: str(each)[:8],
)
def test_a_token_ends_by_expires_in_or_by_its_claim(expires_in, exp_in, lifetime_s):
    text = "opaque" if exp_in is None else token("P-256", exp=int(time.time()) + exp_in)
    answer = response(200, {"access_token": text, "expires_in": expires_in}).partition(b"\r\n\r\n")[2]
    assert token_in(answer, 0).renew_at == pytest.approx(0.8 * lifetime_s, rel=0.05)


@pytest.mark.parametrize("body", [b"", b"[]", b'{"access_token": null}', b'{"access_token": "a\\u0001b"}', b"<p>x</p>"])
async def test_an_answer_without_a_token_is_not_quoted(client, body):
    client.service.answer = lambda _: response(200, body)
    with pytest.raises(NoTokenError, match=r": its answer has no access_token$"):
        await client.log_in(0)


async def login_of_link(sources, url, secret=b"", servers="127.0.0.1:1"):
    access = SourceAccess(sasl_mechanism="OAUTHBEARER", tokens=SourceTokens(url=url, body=secret))
    return (await sources.open(servers, sources.seal(access)))._options.security.login


async def test_a_token_is_shared_only_by_the_clients_with_the_same_source_and_secret(client):
    sources, url = KafkaSources(b""), client.service.url
    links = [(b"a",), (b"a",), (b"b",), (b"a", "127.0.0.1:2")]
    logins = [await login_of_link(sources, url, *each) for each in links]
    for login in logins:
        await login.prepare(timeout_s=60)
    assert [next(each.exchange())[-4:-2] for each in logins] == [b"t1", b"t1", b"t2", b"t3"]


@pytest.mark.parametrize("status", [200, 403, 500])
@pytest.mark.parametrize(
    "page", [b"private", {"message": "private"}, {"error": "a private text"}, {"error_description": "private"}], ids=str
)
async def test_the_creator_of_a_link_reads_no_page_through_the_node(client, status, page):
    client.service.answer = lambda _: response(status, page)
    login = await login_of_link(KafkaSources(b""), client.service.url)
    with pytest.raises(NoTokenError) as raised:
        await login.prepare(timeout_s=60)
    assert "private" not in str(raised.value)


@pytest.mark.parametrize(("first", "most", "backoff"), [(500, 2_000, (0.5, 2)), (0, 0, (0.001, 0.1))])
def test_kafkas_keys_set_the_back_off(first, most, backoff, capsys):
    options = options_of(
        {
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.token.endpoint.url": "http://127.0.0.1:1",
            "sasl.login.retry.backoff.ms": str(first),
            "sasl.login.retry.backoff.max.ms": str(most),
        }
    )
    assert options["sasl_oauth_token_provider"]._retries._backoff == Backoff(first_s=backoff[0], max_s=backoff[1])
    assert capsys.readouterr().err == ""
