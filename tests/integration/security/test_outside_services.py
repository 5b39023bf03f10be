"""One table: each outside HTTP service under each kind of failure, with its requests, its message and its recovery.

The services are real servers, and so is the broker that takes the tokens. Only the pauses between attempts are simulated.
"""

from __future__ import annotations

import logging
import socket
from base64 import b64encode
from dataclasses import dataclass, replace

import pytest

from raftkafka import __version__
from raftkafka.adapters.oauth import TokenCheck
from raftkafka.adapters.source.cluster import OtherCluster
from raftkafka.adapters.source.connection import Options
from raftkafka.client import http_failures
from raftkafka.client.connection.address import parse_bootstrap
from raftkafka.client.connection.connection import Connection
from raftkafka.client.connection.login import Login
from raftkafka.client.connection.security import ClientSecurity
from raftkafka.client.connection.tokens import Issuer
from raftkafka.client.http_request import send
from raftkafka.client.http_retries import ATTEMPTS_MAX, REFUSAL_BACKOFF
from raftkafka.model.api.links import SourceTokens
from raftkafka.model.errors import ErrorCode, LoginUndecidedError, RaftKafkaError
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.transport import http_transport
from raftkafka.settings.sasl import OAuthSettings
from tests.support.clusters import Cluster
from tests.support.nodes.fixtures import QUICK
from tests.support.outside_services import SILENCE, Clock, response, serving
from tests.support.security.issuers import key_set, published, token
from tests.support.waiting import wait_until

SECRET = "hunter2"
BASIC = b64encode(f"shop:{SECRET}".encode()).decode()
KEYS = key_set(published("P-256"))
NO_SERVER = None
"""In place of a response: the connection is refused."""


@dataclass(frozen=True)
class Failure:
    answer: bytes | None
    says: str
    is_retried: bool
    first_pause_s: float = 0.1


def refusal(status, **headers):
    """It has the fields of an issuer's refusal and of a registry's."""
    return response(status, {"error": "some_error", "error_description": "Why", "message": "Why"}, **headers)


FAILURES = {
    "302": Failure(response(302), "HTTP 302", is_retried=False),
    **{str(each): Failure(refusal(each), "some_error: Why", is_retried=False) for each in (400, 401, 403, 404, 409)},
    **{str(each): Failure(refusal(each), f"HTTP {each}", is_retried=True) for each in (408, 429, 500, 502, 503, 504)},
    "seconds": Failure(refusal(429, retry_after=0.7), "HTTP 429", is_retried=True, first_pause_s=0.7),
    "slow": Failure(SILENCE, "no answer in time", is_retried=True),
    "cut": Failure(response(200, b"x" * 100)[:-50], "incomplete", is_retried=True),
    "not HTTP": Failure(b"SSH-2.0\r\n", "not HTTP", is_retried=True),
    "oversized": Failure(response(200, b" " * ((8 << 20) + 1)), "its answer has more than", is_retried=False),
    "refused": Failure(NO_SERVER, "Connection refused", is_retried=True),
}


class Caller:
    """The part of raftkafka that asks a service. `use` returns its error's text, or None if it has succeeded."""

    works: bytes
    names: str
    """What an error must blame."""
    patience_s: float
    """How long one use retries."""

    async def use(self) -> str | None:
        try:
            await self._use()
        except RaftKafkaError as error:
            self.error = error
            return str(error)
        return None


class ClientsIssuer(Caller):
    works, patience_s = response(200, {"access_token": token("P-256"), "expires_in": 3_600}), 1
    quotes_pages = True

    def __init__(self, url, clock, broker, caplog):
        request = SourceTokens(url=url, headers=(("Authorization", f"Basic {BASIC}"),))
        issuer = Issuer(request, None, quotes_pages=self.quotes_pages, timing=clock.timing)
        self.login = Login(mechanism="OAUTHBEARER", user=None, password=None, token=issuer)
        self.names = f"no token from the issuer {url}: "
        [self.broker] = parse_bootstrap(broker.bootstrap)

    async def _use(self):
        connection = await Connection.open(*self.broker, client_id="shop", login=self.login, connect_timeout_s=60)
        await connection.close()


class LinksIssuer(ClientsIssuer):
    patience_s, quotes_pages = 42, False

    async def _use(self):
        options = Options(security=ClientSecurity(login=self.login), client_id="link", timeout_s=60, security_option="")
        # Several addresses must not multiply the requests.
        source = OtherCluster([self.broker, self.broker._replace(host="localhost")], options)
        try:
            await source.metadata([])
        finally:
            source.close()


class KeySet(Caller):
    works, patience_s = response(200, KEYS), 10
    names = "sasl.oauthbearer.jwks.endpoint.url: the keys cannot be read: "

    def __init__(self, url, clock, broker, caplog):
        self._check = TokenCheck(OAuthSettings(jwks_url=f"{url}/?key={SECRET}&sig={BASIC}"), timing=clock.timing)
        self._log = caplog

    async def use(self):
        try:
            await self._check(token("P-256"))
        except LoginUndecidedError:  # any other error would call a right token wrong
            return self._log.records[-1].getMessage()
        return None


class Registry(Caller):
    works, patience_s = response(200, ["orders-value"]), 72

    def __init__(self, url, clock, broker, caplog):
        self._client = RegistryClient(
            http_transport(url, user_info=f"shop:{SECRET}", timeout_s=60, timing=clock.timing)
        )
        self.names = f"The registry at {url.removeprefix('http://')} "

    async def _use(self):
        assert await self._client.call("GET", "/subjects") == ["orders-value"]


class Scene:
    """A service that gives the answers in `script`, and then works. `attempts` also counts refused connections."""

    def __init__(self, service, caller, clock, closed_url):
        self.service, self.caller, self.clock, self._closed_url = service, caller, clock, closed_url
        self.script = []
        self.attempts = 0

    async def send(self, request, limits, turns):
        self.attempts += 1
        answer = self.script.pop(0) if self.script else self.caller.works
        self.service.answer = lambda _: answer or SILENCE
        if answer is NO_SERVER:
            request = replace(request, url=self._closed_url)
        elif answer == SILENCE:
            limits = replace(limits, wait_s=0.01)
        return await send(request, limits, turns)

    async def recover(self):
        self.script.clear()
        self.clock.now += REFUSAL_BACKOFF.max_s
        before = self.attempts
        assert await self.caller.use() is None
        assert self.attempts == before + 1


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    directory = tmp_path_factory.mktemp("outside")
    (directory / "keys.json").write_bytes(KEYS)
    cluster = Cluster(directory / "cluster", 1, QUICK)
    tokens = {
        "listeners": f"SASL_PLAINTEXT://{cluster.bootstrap}",
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": (directory / "keys.json").as_uri(),
        "sasl.oauthbearer.expected.audience": "kafka",
    }
    cluster.configure(1, tokens)
    try:
        cluster.start()
        wait_until(lambda: cluster.readiness(1) == "ready", "the node is ready")
        yield cluster
    finally:
        cluster.close()


@pytest.fixture(params=[ClientsIssuer, LinksIssuer, KeySet, Registry], ids=lambda each: each.__name__)
def scene(request, broker, caplog, monkeypatch):
    caplog.set_level(logging.WARNING)
    monkeypatch.setattr("raftkafka.adapters.oauth.LOGIN_WAIT_S", 60)
    with serving(lambda _: SILENCE) as service, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        clock = Clock()
        caller = request.param(service.url, clock, broker, caplog)
        made = Scene(service, caller, clock, f"http://127.0.0.1:{closed.getsockname()[1]}")
        monkeypatch.setattr(http_failures, "send", made.send)
        yield made


def attempts_of_one_use(caller, failure):
    if not failure.is_retried:
        return 1
    starts = [0.0]
    for number in range(ATTEMPTS_MAX - 1):
        starts.append(starts[-1] + max(0.1 * 2**number, failure.first_pause_s))
    return sum(each < caller.patience_s for each in starts)


@pytest.mark.parametrize("kind", FAILURES)
async def test_a_lasting_failure_is_explained_and_ends_with_its_cause(scene, kind):
    failure = FAILURES[kind]
    scene.script = [failure.answer] * 20
    said = await scene.caller.use()
    assert scene.attempts == attempts_of_one_use(scene.caller, failure)
    assert failure.says in said
    assert scene.caller.names in said
    assert "broker" not in said.lower()
    if isinstance(scene.caller, ClientsIssuer):
        is_fatal = getattr(scene.caller.error, "code", None) is ErrorCode.SASL_AUTHENTICATION_FAILED
        assert is_fatal is not failure.is_retried
    await scene.recover()


@pytest.mark.parametrize("kind", [name for name, each in FAILURES.items() if each.is_retried])
async def test_one_passing_failure_goes_unnoticed(scene, kind):
    scene.script = [FAILURES[kind].answer]
    assert await scene.caller.use() is None
    assert (scene.attempts, sum(scene.clock.sleeps)) == (2, FAILURES[kind].first_pause_s)
    assert {each.headers["User-Agent"] for each in scene.service.requests} == {f"raftkafka/{__version__}"}


@pytest.mark.parametrize(
    "headers",
    [{"retry_after": 120}, {"retry_after": "Sun, 06 Nov 1994 08:51:00 GMT", "date": "Sun, 06 Nov 1994 08:49:00 GMT"}],
    ids=["seconds", "date"],
)
async def test_a_long_retry_after_fails_the_call_and_holds_back_the_next(scene, headers):
    scene.script = [refusal(503, **headers)]
    for scene.clock.now in (0, 30):
        assert "retry after 120 s" in await scene.caller.use()
    assert (scene.attempts, scene.clock.sleeps) == (1, [])
    scene.clock.now = 120
    assert await scene.caller.use() is None


async def test_a_refused_secret_is_sent_rarely_however_often_the_caller_retries(scene):
    scene.script = [refusal(401)] * 100
    while scene.clock.now < 300:
        assert "some_error" in await scene.caller.use()
        scene.clock.now += 5
    assert 5 <= scene.attempts <= 11
    await scene.recover()


@pytest.mark.parametrize("is_json", [True, False])
async def test_a_reason_is_one_short_line_without_secrets(scene, is_json):
    text = f"\x1b[2J\nnot {SECRET}, not Basic {BASIC}, not {token('P-256')}" + "." * 5_000
    body = {"error": "invalid_client", "error_description": text} if is_json else f"<p>{text}</p>".encode()
    scene.script = [response(403, body)]
    said = await scene.caller.use()
    assert said.isprintable()
    assert len(said) < 600
    assert not any(each in said for each in (SECRET, BASIC.rstrip("="), "eyJ"))
    # The creator of a link must not read pages through the node.
    assert ("not ***" in said) is (is_json or not isinstance(scene.caller, LinksIssuer))
