"""The limits that docs/operations/security.md states for passwords, SCRAM messages and key sets."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.adapters.oauth import TokenCheck
from raftkafka.broker.access import passwords
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.client.admin.passwords import upsertion
from raftkafka.metadata.decide.users import decide_alter_users
from raftkafka.model.api.scram import AlterUserScramCredentials
from raftkafka.model.errors import ErrorCode, LoginUndecidedError, ProtocolError
from raftkafka.model.rights import ScramMechanism
from raftkafka.settings.sasl import OAuthSettings
from tests.support.nodes.credentials import AUDIENCE, Tokens
from tests.unit.security.scram_server import server_of


def test_a_password_gets_a_new_salt_and_at_least_4096_iterations():
    weak, strong = [upsertion("alice", "secret", ScramMechanism.SHA_256, each) for each in (4_095, 4_096)]
    assert weak.salt != strong.salt
    image = MetadataStore().image
    for change, code in ((weak, ErrorCode.UNACCEPTABLE_CREDENTIAL), (strong, ErrorCode.NONE)):
        decision = decide_alter_users(image, AlterUserScramCredentials(upsertions=(change,)))
        assert bool(decision.commands) == (code is ErrorCode.NONE)
        assert decision.respond(image).results[0].error_code is code


def test_a_scram_message_has_at_most_4_kib():
    first = b"n,,n=alice,r=".ljust(4_096, b"x")
    assert server_of({}).first(first)
    with pytest.raises(ProtocolError, match="4097 bytes"):
        server_of({}).first(first + b"x")


async def test_only_four_passwords_are_checked_at_a_time(monkeypatch):
    started, release = [], asyncio.Event()

    async def to_thread(work, *arguments):
        started.append(arguments)
        await release.wait()
        return b"wrong"

    monkeypatch.setattr(passwords.asyncio, "to_thread", to_thread)
    known = passwords.Passwords(MetadataStore())
    checks = asyncio.gather(*[known.is_right("alice", f"guess {each}") for each in range(9)])
    await asyncio.sleep(0)
    assert len(started) == 4
    release.set()
    assert await checks == [False] * 9
    assert len(started) == 9


async def test_a_key_set_has_at_most_1_mib(tmp_path):
    tokens = Tokens(tmp_path / "jwks.json")
    settings = OAuthSettings(jwks_url=tokens.keys.as_uri(), audiences=(AUDIENCE,))
    tokens.keys.write_bytes(tokens.keys.read_bytes().ljust(1 << 20))
    assert await TokenCheck(settings)(tokens.token("alice"))
    tokens.keys.write_bytes(tokens.keys.read_bytes() + b" ")
    with pytest.raises(LoginUndecidedError):
        await TokenCheck(settings)(tokens.token("alice"))
