"""An unknown user looks like a known one: in the first SCRAM answer, and in the work for a password."""

from __future__ import annotations

import random
import re
import string
from collections import Counter
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.access import passwords
from raftkafka.broker.access.passwords import Passwords
from raftkafka.model.errors import LoginRefusedError
from raftkafka.model.rights import CredentialKey, ScramCredential, ScramMechanism
from raftkafka.security import decoys as decoys_module
from raftkafka.security.decoys import Decoys
from raftkafka.security.scram import ScramClient, ScramServer, salted_password

SHA_256, SHA_512 = BOTH = tuple(ScramMechanism)
NAMES = [f"stranger-{number}" for number in range(200)]


def java_salt(rng):
    number, text = rng.getrandbits(130), ""
    while number:
        number, text = number // 36, (string.digits + string.ascii_lowercase)[number % 36] + text
    return text.encode()


def users(count, salt_of, *, name="user", mechanisms=BOTH, iterations=4_096):
    rng = random.Random(1)
    return {
        CredentialKey(f"{name}-{number}", each): ScramCredential(
            salt=salt_of(rng), stored_key=b"", server_key=b"", iterations=iterations
        )
        for number in range(count)
        for each in mechanisms
    }


def shown(credentials, name, cover=b"cover"):
    decoys = Decoys(credentials, cover)
    return [credentials.get(CredentialKey(name, each)) or decoys.credential(name, each) for each in BOTH]


@pytest.mark.parametrize(
    ("salt_of", "pattern"),
    [
        (lambda rng: rng.randbytes(16), rb"(?s).{16}"),
        (lambda rng: rng.randbytes(64), rb"(?s).{64}"),
        (java_salt, rb"1[0-9a-z]{25}|[1-9a-z][0-9a-z]{21,24}"),
        (lambda rng: rng.randbytes(12).hex().encode(), rb"[0-9a-f]{24}"),
    ],
    ids=["rk", "librdkafka", "java", "hex"],
)
def test_salts_and_iterations_are_like_those_of_real_users(salt_of, pattern):
    real = users(100, salt_of, iterations=8_192)
    decoys = Decoys(real, b"cover")
    made = [decoys.credential(name, each) for name in NAMES for each in BOTH]
    assert all(re.fullmatch(pattern, each.salt) and each.iterations == 8_192 for each in made)
    assert len({each.salt for each in made}) == len(made)
    assert set(b"".join(each.salt for each in made)) == set(b"".join(each.salt for each in real.values()))
    real_length, length = [sum(len(one.salt) for one in each) / len(each) for each in (real.values(), made)]
    assert length == pytest.approx(real_length, abs=0.2)


def test_kinds_of_users_are_imitated_about_as_often_as_they_occur():
    real = users(64, lambda rng: rng.randbytes(16)) | users(16, java_salt, name="old", iterations=8_192)
    decoys = Decoys(real, b"cover")
    made = [[decoys.credential(name, each) for each in BOTH] for name in NAMES]
    kinds = Counter(tuple((each.iterations, len(each.salt) == 16) for each in pair) for pair in made)
    assert set(kinds) == {((4_096, True),) * 2, ((8_192, False),) * 2}
    assert 20 < kinds[((8_192, False),) * 2] < 60


def test_one_salt_for_both_mechanisms_is_imitated():
    one, other = shown(users(3, lambda rng: bytes(range(200, 216))), "bob")
    assert one.salt == other.salt != bytes(range(200, 216))


def test_the_missing_mechanism_of_a_real_user_looks_like_her_other_one():
    real = users(50, lambda rng: rng.randbytes(16)) | users(1, java_salt, name="old", mechanisms=[SHA_512])
    assert all(each.salt.isalnum() for each in shown(real, "old-0"))


def test_decoys_depend_on_the_secret_but_not_on_the_order_of_users_or_on_one_more():
    def cluster(count):
        return users(count, lambda rng: rng.randbytes(16)) | users(4, java_salt, name="old")

    for name in NAMES[:10]:
        assert shown(cluster(5), name) == shown(dict(reversed(cluster(6).items())), name)
        assert shown(cluster(5), name) != shown(cluster(5), name, b"another cover")


def store_of(password, mechanism=SHA_256, iterations=5_000):
    salted = salted_password(mechanism, password, b"\xff" * 16, iterations)
    known = ScramCredential.of(mechanism, salted_password=salted, salt=b"\xff" * 16, iterations=iterations)
    return SimpleNamespace(
        subscribe=lambda _: None, image=SimpleNamespace(credentials={CredentialKey("alice", mechanism): known})
    )


async def test_a_wrong_password_costs_the_same_work_for_every_name(monkeypatch):
    work = []

    def counted(mechanism, password, salt, iterations):
        work.append((mechanism, len(salt), iterations))
        return salted_password(mechanism, password, salt, iterations)

    monkeypatch.setattr(passwords, "salted_password", counted)
    known = Passwords(store_of("right"), {"fixed": "of the file"})
    assert await known.is_right("alice", "right")
    assert await known.is_right("fixed", "of the file")
    work.clear()
    for name in ("alice", "fixed", "nobody", "\ud800"):
        assert not await known.is_right(name, "wrong \ud800")
    assert work == [(SHA_256, 16, 5_000)] * 4


async def test_a_user_of_the_settings_file_has_only_that_password_and_never_an_empty_one():
    assert not await Passwords(store_of("right"), {"alice": "of the file"}).is_right("alice", "right")
    assert not await Passwords(store_of("right"), {"fixed": ""}).is_right("fixed", "")


async def test_a_user_who_is_deleted_during_the_check_is_refused(monkeypatch):
    store = store_of("right")

    def deleting(*arguments):
        store.image.credentials = {}
        return salted_password(*arguments)

    monkeypatch.setattr(passwords, "salted_password", deleting)
    assert not await Passwords(store).is_right("alice", "right")


def test_a_password_that_changes_between_the_scram_messages_is_refused():
    [known] = store_of("right").image.credentials.values()
    found = iter([known, replace(known, stored_key=bytes(32))])
    server = ScramServer(SHA_256, find=lambda user: next(found), nonce="server")
    client = ScramClient(SHA_256, user="alice", password="right", nonce="client")
    with pytest.raises(LoginRefusedError):
        server.final(client.final(server.first(client.first())))


def test_decoys_that_follow_changes_equal_new_ones_and_profile_only_the_changed_users(monkeypatch):
    java, own = users(40, java_salt), users(9, lambda rng: rng.randbytes(16), name="own", mechanisms=(SHA_256,))
    after = dict(list(java.items())[61:]) | own
    followed, fresh, profiled = Decoys(java, b"cover"), Decoys(after, b"cover"), []
    profile_of = decoys_module._profile_of
    monkeypatch.setattr(decoys_module, "_profile_of", lambda *given: profiled.append(given) or profile_of(*given))
    followed.follow(after)
    assert len(profiled) == 31 + 9
    for name in (*NAMES, "user-0", "user-30", "own-1"):
        assert followed.credential(name, SHA_256) == fresh.credential(name, SHA_256)


def test_following_during_a_pause_gives_the_decoys_of_the_newest_users():
    def users(count, salt):
        made = ScramCredential(salt=salt, stored_key=b"k", server_key=b"k", iterations=4096)
        return {CredentialKey(f"user{number}", ScramMechanism.SHA_256): made for number in range(count)}

    decoys, newest = Decoys({}, b"cover"), users(3, b"0123456789")
    decoys.note(users(9, b"abcdef"), [f"user{number}" for number in range(9)])
    assert decoys.is_behind
    decoys.catch_up(lambda: decoys.follow(newest))
    assert not decoys.is_behind
    fresh = Decoys(newest, b"cover")
    for name in ("stranger", "user1", "user8"):
        assert decoys.credential(name, ScramMechanism.SHA_256) == fresh.credential(name, ScramMechanism.SHA_256)
