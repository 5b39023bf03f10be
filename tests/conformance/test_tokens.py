"""Generated key sets and tokens get the verdicts of Kafka's BrokerJwtValidator."""

from __future__ import annotations

import base64
import hashlib
import json
import random
import time
from datetime import UTC, datetime
from functools import cache

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from jwt.utils import base64url_decode, base64url_encode

from raftkafka.model.errors import LoginRefusedError
from raftkafka.security.key_sets import read_key_set
from raftkafka.security.tokens import SignedToken
from raftkafka.settings.sasl import OAuthSettings
from tests.conformance.java_judge import Thrown, needs_java, verdicts
from tests.support.security.issuers import ABSENT, KINDS, RSA, key_set, private_key, published, signed, token

pytestmark = [pytest.mark.nightly, *needs_java]

COUNT = 1_000
STRANGERS = (
    {"kty": "oct", "kid": "one", "k": "c2VjcmV0"},
    {"kty": "AKP", "kid": "one", "alg": "ML-DSA-44", "pub": "AAAA"},
    {"kty": "OKP", "kid": "one", "crv": "X25519", "x": "A" * 43, "use": "enc"},
    {"kty": "EC", "kid": "one", "crv": "P-192", "x": "AA", "y": "AA"},
    {"kty": "RSA", "kid": "one", "e": "AQAB"},
    {"kty": "RSA", "kid": "one", "e": 3, "n": 5},
    {},
)


def ours(keys, text, audiences="kafka", issuer="me", claim="sub"):
    settings = OAuthSettings(audiences=tuple(filter(None, audiences.split(","))), issuer=issuer, sub_claim=claim)
    try:
        return SignedToken(text).verified(read_key_set(keys), settings, time.time()).user
    except LoginRefusedError:
        return None


def theirs(cases):
    defaults = ("kafka", "me", "sub")
    inputs = [(keys.decode("latin-1"), text, *(rest or defaults)) for keys, text, *rest in cases]
    return [None if isinstance(each, Thrown) else each[0] for each in verdicts("TokenJudge", inputs)]


def readable(case):
    return case[0], [base64url_decode(each) for each in case[1].split(".")[:2]], case[2:]


@cache
def certificate(kind, number):
    name = x509.Name.from_rfc4514_string("CN=issuer")
    builder = x509.CertificateBuilder(name, name, private_key(kind, number).public_key(), 1)
    builder = builder.not_valid_before(datetime(2020, 1, 1, tzinfo=UTC)).not_valid_after(
        datetime(2021, 1, 1, tzinfo=UTC)
    )
    return builder.sign(private_key("RSA", 0), hashes.SHA256()).public_bytes(Encoding.DER)


def mostly(rng, usual, *others):
    return usual if rng.random() < 0.85 else rng.choice(others)


def some_key(rng, kind, number):
    chains = [[base64.b64encode(certificate(kind, each)).decode()] for each in (number, number, 2)]
    key = published(
        kind,
        number,
        kid=mostly(rng, "one", "two", "", ABSENT),
        alg=rng.choice([ABSENT, ABSENT, *KINDS[kind][1], "RS256", "RSA-OAEP"]),
        use=mostly(rng, rng.choice(["sig", ABSENT]), "enc", None),
        key_ops=mostly(rng, ABSENT, ["verify"], ["encrypt"], ["sign", "verify"], []),
        x5c=mostly(rng, ABSENT, [], *chains) if not kind.startswith("Ed") else ABSENT,
        x5t=mostly(rng, ABSENT, "other"),
    )
    if "n" in key:
        modulus = base64url_decode(key["n"])
        key["n"] = mostly(rng, key["n"], base64.b64encode(modulus).decode(), base64url_encode(b"\0" + modulus).decode())
    return key


def test_keys_are_chosen_as_in_kafka():
    """Of several keys that fit, Kafka tries only the first. So each key is also put first, and one success counts."""
    rng, groups = random.Random(1), []
    for _ in range(COUNT):
        kind = rng.choice(list(KINDS))
        keys = [some_key(rng, kind, 0), *rng.sample(STRANGERS, rng.randrange(3))]
        keys += [some_key(rng, rng.choice([kind, "RSA", "P-256"]), 1) for _ in range(rng.choice([0, 0, 1, 2]))]
        own, thumbprint = keys[0], base64url_encode(hashlib.sha1(certificate(kind, 0)).digest()).decode()
        rng.shuffle(keys)
        header = {
            "alg": rng.choice(KINDS[kind][1]),
            "kid": mostly(rng, "one", "two", "", ABSENT, ABSENT, None, 1),
            "x5t": mostly(rng, ABSENT, thumbprint, "other"),
            "typ": rng.choice([ABSENT, "JWT", "at+jwt"]),
        }
        text = token(kind, mostly(rng, 0, 2), header=header)
        groups.append([(key_set(*keys), text), (key_set(*sorted(keys, key=lambda each: each is not own)), text)])
    answers = theirs([case for group in groups for case in group])
    wanted = [one or other for one, other in zip(answers[::2], answers[1::2], strict=True)]
    assert COUNT / 4 < wanted.count("alice") < COUNT * 3 / 4
    assert [(user, readable(case)) for (case, _), user in zip(groups, wanted, strict=True) if ours(*case) != user] == []


def test_claims_are_checked_as_in_kafka():
    rng, now, cases = random.Random(2), int(time.time()), []
    odd = (ABSENT, None, 5, True, "", [], {})
    for _ in range(COUNT):
        claims = {
            "sub": mostly(rng, "alice", " alice\t", " ", "\xa0", "Jürgen", ["alice"], *odd),
            "name": mostly(rng, "bob", *odd),
            "aud": mostly(rng, rng.choice(["kafka", ["web", "kafka"]]), "Kafka", "web", "kaf", ["kafka", 5], *odd),
            "iss": mostly(rng, "me", "m", "me/", ["me"], *odd),
            "exp": mostly(rng, now + 7_200, now - 100, now + 7_200.5, now * 1000, str(now + 7_200), -1, *odd),
            "iat": mostly(rng, now - 7_200, now + 3_600, now + 9_000, now - 0.5, str(now), 0, -1, *odd),
            "nbf": mostly(rng, ABSENT, now, now + 20, now + 3_600, str(now), -1, *odd),
            "jti": mostly(rng, ABSENT, "1", *odd),
            "scope": mostly(rng, ABSENT, "a b", "a a", ["a", "b"], ["a", "a "], ["a", ""], ["a", 5], " ", *odd),
        }
        settings = rng.choice(["kafka", "kafka,web", ""]), rng.choice(["me", ""]), mostly(rng, "sub", "name")
        cases.append((key_set(published("P-256")), token("P-256", **claims), *settings))
    wanted = theirs(cases)
    assert COUNT / 4 < wanted.count(None) < COUNT * 3 / 4
    assert [(user, readable(case)) for case, user in zip(cases, wanted, strict=True) if ours(*case) != user] == []


@pytest.mark.long
def test_forged_and_damaged_tokens_are_refused_as_in_kafka():
    right, key = token("RSA"), private_key("RSA", 0)
    header, claims, signature = right.split(".")
    plain = base64url_decode(claims).decode()
    texts = [
        signed('{"alg": "none"}', plain, "none", None),
        signed('{"alg": "HS256"}', plain, "HS256", base64url_decode(published("RSA")["n"])),
        signed('{"alg": "ES256"}', plain, "RS256", key),
        signed('{"alg": "rs256"}', plain, "RS256", key),
        signed('{"alg": ["RS256"]}', plain, "RS256", key),
        signed("{}", plain, "RS256", key),
        signed('{"alg": "RS256", "crit": ["exp"], "exp": 1}', plain, "RS256", key),
        signed(json.dumps({"alg": "RS256", "jwk": published("RSA", 1)}), plain, "RS256", private_key("RSA", 1)),
        signed('{"alg": "RS256"}', plain.replace("{", '{"sub": "root", '), "RS256", key),
        signed('{"alg": "RS256"}', "[]", "RS256", key),
        *(f"{header}.{claims}", f"{header}.{claims}.", f"{right}.{signature}", f"{header}.{claims}.{signature[:-4]}"),
    ]
    cases = [
        (key_set(published("RSA")), each) for each in (*[token("RSA", header={"alg": one}) for one in RSA], *texts)
    ]
    assert [ours(*each) for each in cases] == theirs(cases) == ["alice"] * len(RSA) + [None] * len(texts)
