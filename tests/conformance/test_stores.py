"""Generated stores and lists of cipher suites mean the same here as in Kafka's DefaultSslEngineFactory."""

from __future__ import annotations

import asyncio
import shutil
import ssl
import subprocess
from dataclasses import dataclass
from pathlib import Path
from random import Random

import pytest
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from raftkafka.adapters.sockets.handshakes import Handshakes
from raftkafka.adapters.sockets.server import listen
from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.client.connection.stores import anchors_of, keys_of
from raftkafka.client.connection.tls import client_context, in_use
from raftkafka.model.errors import ConfigurationError
from raftkafka.settings import cipher_suites
from raftkafka.settings.tls import KEYS, ClientAuth, TlsSettings, tls_of
from tests.conformance.java_judge import Thrown, needs_java, verdicts
from tests.support.apache_kafka import JAVA
from tests.support.security.certificates import certify

pytestmark = [pytest.mark.nightly, *needs_java]

STORES = 200
ALIASES = ["kafka", "localhost", "CARoot", "server", "broker-1", "mykey", "1", "old key", "schlüssel", "인증서", "ca"]
PASSWORDS = ["changeit", "a b=c", "x" * 70]
FOREIGN_PASSWORDS = ["pässwörd", "비밀번호\U0001f511"]
"""Java 17 accepts these for JKS only."""


def parsed(keys):
    return tls_of(lambda key: KEYS[key](keys[key]) if key in keys else None)


def question(kind, keys):
    return (kind, *[each for pair in keys.items() for each in pair])


@dataclass
class Made:
    """`keys` and `trusted` are by alias."""

    path: Path
    kind: str
    legacy: bool
    password: str
    key_password: str
    keys: dict
    trusted: dict

    def order(self):
        fields = ["write", str(self.path), self.kind, "legacy" if self.legacy else "", self.password, self.key_password]
        for alias, chain in self.keys.items():
            key = chain[0].key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
            kind = "RSA" if isinstance(chain[0].key, rsa.RSAPrivateKey) else "EC"
            fields += [alias, kind, key.hex(), b"".join([each.pem for each in chain]).decode()]
        for alias, each in self.trusted.items():
            fields += [alias, "", "", each.pem.decode()]
        return fields

    def settings(self, store, password):
        keys = {f"ssl.{store}.type": self.kind, f"ssl.{store}.location": str(self.path)}
        return keys if password is None else {**keys, f"ssl.{store}.password": password}

    def questions(self):
        for password in (self.password, "wrong", None):
            if self.trusted:
                yield "trust", self.settings("truststore", password)
            if self.keys and password:
                yield "keys", {**self.settings("keystore", password), "ssl.key.password": self.key_password}


def made_stores(directory):
    random = Random(27)
    roots = [certify(f"root {number}") for number in range(3)]
    team = certify("team", roots[0], authority=True)
    chains = [[certify(f"node {number}", team, with_rsa=number < 2), team, roots[0]] for number in range(5)]
    chains += [[certify("direct", roots[1]), roots[1]], [certify("self-signed")]]
    for number in range(STORES):
        # JCEKS derives each key in 200,000 rounds.
        kind = "JCEKS" if number % 40 == 0 else random.choice(["JKS", "PKCS12", "PKCS12"])
        passwords = PASSWORDS + FOREIGN_PASSWORDS * (kind == "JKS")
        aliases = random.sample(ALIASES, 6)
        own = [each[: random.randint(1, 3)] for each in random.sample(chains, random.choice([0, 1, 1, 2, 3]))]
        yield Made(
            path=directory / f"{number}.store",
            kind=kind,
            legacy=random.random() < 0.5,
            password=random.choice(passwords),
            key_password=random.choice(passwords),
            keys=dict(zip(aliases[:3], own, strict=False)),
            trusted=dict(zip(aliases[3:], random.sample([*roots, team], random.randint(0, 3)), strict=False)),
        )


def ours(kind, keys):
    try:
        if kind == "trust":
            return sorted(each.hex() for each in anchors_of(parsed(keys)))
        chains = [each.certificates for each in in_use(keys_of(parsed(keys)))]
    except ConfigurationError:
        return None
    return sorted(" ".join(link.public_bytes(Encoding.DER).hex() for link in each) for each in chains)


def test_stores_that_java_writes(tmp_path):
    stores = list(made_stores(tmp_path))
    asked = [(store, *each) for store in stores for each in store.questions()]
    answers = verdicts("StoreJudge", [each.order() for each in stores] + [question(*each[1:]) for each in asked])
    assert answers[:STORES] == [[]] * STORES
    read = 0
    for (store, kind, keys), answer in zip(asked, answers[STORES:], strict=True):
        # Without the password, Java finds nothing in PKCS #12 and fails at each handshake. Here the store is refused.
        expected = None if isinstance(answer, Thrown) or not answer else sorted(answer)
        found = ours(kind, keys)
        if kind == "keys" and store.kind == "PKCS12" and found and expected:
            # Java and raftkafka complete a chain from all certificates in the file, but may stop at different links.
            assert [each.split()[0] for each in found] == [each.split()[0] for each in expected], keys
            assert all(mine.startswith(theirs) for mine, theirs in zip(found, expected, strict=True)), keys
        else:
            assert found == expected, keys
        read += expected is not None
    assert read > STORES


def test_the_authorities_of_java_and_of_the_system():
    cacerts = Path(JAVA).resolve().parent.parent / "lib" / "security" / "cacerts"
    asked = [{"ssl.truststore.location": str(cacerts)}]
    if bundle := ssl.get_default_verify_paths().cafile:
        asked.append({"ssl.truststore.location": bundle, "ssl.truststore.type": "PEM"})
    for keys, answer in zip(asked, verdicts("StoreJudge", [question("trust", each) for each in asked]), strict=True):
        assert len(answer) > 50
        assert ours("trust", keys) == sorted(answer)
        assert client_context(parsed(keys)).cert_store_stats()["x509"] == len(answer)


@pytest.mark.skipif(shutil.which("openssl") is None, reason="needs openssl")
@pytest.mark.parametrize("password", ["changeit", "", *FOREIGN_PASSWORDS])
@pytest.mark.parametrize(
    "options",
    [
        "",
        "-name kafka",
        "-nomac",
        "-macalg sha512",
        "-keypbe NONE -certpbe NONE",
        "-certpbe PBE-SHA1-3DES -keypbe PBE-SHA1-3DES",
    ],
)
def test_stores_that_openssl_writes(tmp_path, options, password):
    root = certify("root")
    node = certify("node", root)
    (tmp_path / "a.pem").write_bytes(node.key_pem + node.pem + root.pem)
    command = ["openssl", "pkcs12", "-export", "-in", "a.pem", "-out", "a.p12", "-passout", f"pass:{password}"]
    subprocess.run([*command, *options.split()], cwd=tmp_path, check=True, capture_output=True)
    (store,) = keys_of(parsed({"ssl.keystore.location": str(tmp_path / "a.p12"), "ssl.keystore.password": password}))
    assert (store.key, store.chain) == (node.key_pem, node.pem + root.pem)


def test_cipher_suites_and_ssl_protocol():
    asked = [(end, {"ssl.protocol": name}) for end in ("client", "server") for name in ("TLS", "TLSv1.2", "TLSv1.3")]
    supported, *answers = verdicts("StoreJudge", [("supported",), *[question(*each) for each in asked]])
    known = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    known.set_ciphers("ALL")
    names = {each["name"] for each in known.get_ciphers()}
    assert len(supported) > 10
    for name in supported:
        suites = cipher_suites.select([name, "TLS_AES_128_GCM_SHA256"])
        translated = {*suites.tls_1_2, *suites.tls_1_3}
        assert translated <= names, name
        assert (
            len(translated) == 2
            or name.startswith(("TLS_DHE_", "TLS_ECDH_", "TLS_EMPTY_", "TLS_AES_128_GCM"))
            or "3DES" in name
        )
    node = certify("node")
    for (end, keys), answer in zip(asked, answers, strict=True):
        settings = parsed({**keys, "ssl.keystore.key": node.keystore.pem})
        context = client_context(settings) if end == "client" else ListenerTls("SSL", settings).server_context()
        assert (context.maximum_version is ssl.TLSVersion.TLSv1_3) == ("TLS_AES_128_GCM_SHA256" in answer), (end, keys)


async def test_a_java_client_with_several_keys_presents_the_one_that_the_listener_trusts(tmp_path):
    root = certify("root")
    alice, foreign = certify("alice", root), certify("foreign", certify("elsewhere"))
    tls = ListenerTls(
        "SSL",
        TlsSettings(
            keystore=certify("node", root).keystore, truststore=root.truststore, client_auth=ClientAuth.REQUIRED
        ),
    )

    class Greeter(asyncio.Protocol):
        def connection_made(self, transport):
            transport.write(tls.principal_of(transport).encode())
            transport.close()

    server = await listen(Greeter, "127.0.0.1", 0, handshakes=Handshakes(tls, timeout_s=300, refused=lambda *_: None))
    asked = []
    for first, second in ("ab", "ba"):
        store = Made(
            tmp_path / first, "JKS", False, "secret", "secret", {first: [alice], second: [foreign]}, {"ca": root}
        )
        keys = {**store.settings("keystore", "secret"), **store.settings("truststore", None)}
        asked += [store.order(), question("connect", {**keys, "port": str(server.sockets[0].getsockname()[1])})]
    try:
        assert await asyncio.to_thread(verdicts, "StoreJudge", asked) == [[], ["CN=alice"]] * 2
    finally:
        server.close()
        await server.wait_closed()


@pytest.mark.skipif(shutil.which("openssl") is None, reason="needs openssl")
@pytest.mark.parametrize(
    "options", ["-v2 aes256", "-v2 des3", "-v2 aes128 -v2prf hmacWithSHA1", "-v1 PBE-SHA1-3DES", "-scrypt"]
)
def test_keys_that_openssl_encrypts(options):
    node, password = certify("node"), FOREIGN_PASSWORDS[0]
    command = ["openssl", "pkcs8", "-topk8", "-passout", f"pass:{password}", *options.split()]
    key = subprocess.run(command, input=node.key_pem, check=True, capture_output=True).stdout
    keys = {"ssl.keystore.key": key.decode(), "ssl.keystore.certificate.chain": node.pem.decode()}
    assert [each.key for each in keys_of(parsed({**keys, "ssl.key.password": password}))] == [node.key_pem]
