"""A client's properties become an access that needs no file, and what a link cannot carry is refused."""

import dataclasses
import ssl
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from raftkafka.cli.commands.link.access import access_of
from raftkafka.client.connection.tokens import Issuer
from raftkafka.model.api.links import SourceAccess, SourceTls, SourceTokens
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.security import client_properties
from raftkafka.security.stores import read_store
from tests.unit.operations.client_properties.security_files import (
    JAAS,
    LOGIN,
    TLS,
    TOKENS,
    TRUSTING,
    files,
    inline,
    issuer,
)
from tests.unit.security.keystores import STORES, fits

__all__ = ["files"]

URL = "sasl.oauthbearer.token.endpoint.url"


def access(text):
    Path("c").write_text(text)
    return access_of(client_properties(read_file("c")))


def der(path):
    return x509.load_pem_x509_certificate(Path(path).read_bytes()).public_bytes(Encoding.DER)


def test_other_keys_of_a_client_are_left_alone(capsys):
    assert access("bootstrap.servers=a:1\nlinger.ms=5") == SourceAccess()
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize("login", [JAAS, "sasl.username=ann\nsasl.password=grün", "sasl.username=ann\n{providers}"])
def test_a_password_comes_from_the_keys_of_either_library_or_a_placeholder(login, monkeypatch):
    monkeypatch.setenv("WORD", "grün")
    providers = (
        "sasl.password=${env:WORD}\nconfig.providers=env\n"
        "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"
    )
    found = access(LOGIN + login.format(providers=providers))
    assert found == SourceAccess(sasl_mechanism="PLAIN", user="ann", password="grün")


@pytest.mark.parametrize(("keystore", "truststore"), [("new.jks", "trust.jks"), ("both.p12", "trust.p12")])
def test_javas_stores_are_opened_here(keystore, truststore):
    tls = access(
        f"{TLS}ssl.keystore.location={STORES / keystore}\nssl.keystore.password=changeit\n"
        f"ssl.truststore.location={STORES / truststore}\nssl.truststore.password=changeit"
    ).tls
    assert tls.anchors == (der(STORES / "trust.pem"),)
    assert tls.key.count(b"PRIVATE KEY-----") == 2
    assert fits(read_store(tls.key, source="the key of the link"))


def test_the_keys_of_librdkafka_and_the_limits_are_carried():
    tls = access(
        f"{TLS}ssl.ca.location=other.crt\nssl.ca.pem={inline('ca.crt')}\nssl.certificate.location=ann.crt\n"
        "ssl.key.location=ann.key\nssl.endpoint.identification.algorithm=none\nssl.enabled.protocols=TLSv1.2\n"
        "ssl.protocol=TLSv1.2\nssl.cipher.suites=ECDHE-ECDSA-AES256-GCM-SHA384\n"
        "enable.ssl.certificate.verification=false"
    ).tls
    assert read_store(tls.key, source="key").chain == Path("ann.crt").read_bytes()
    assert dataclasses.replace(tls, key=b"") == SourceTls(
        anchors=(der("other.crt"), der("ca.crt")),
        verifies=False,
        checks_host=False,
        protocol="TLSv1.2",
        protocols=("TLSv1.2",),
        ciphers=("ECDHE-ECDSA-AES256-GCM-SHA384",),
    )


@pytest.mark.parametrize("trust", ["", "ssl.ca.location=probe"])
def test_without_a_truststore_the_nodes_trust_their_system(trust):
    assert access(TLS + trust) == SourceAccess(tls=SourceTls())


@pytest.mark.long
@pytest.mark.parametrize(
    "client",
    [
        'sasl.jaas.config=M required clientId=app clientSecret="s:1" ssl.truststore.location=ca.crt;',
        "sasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=s:1\nhttps.ca.location=ca.crt",
    ],
)
async def test_the_stored_request_gets_a_token(client):
    with issuer() as url:
        tokens = access(f"{TOKENS}{URL}={url}\n{client}").tokens
        context = ssl.create_default_context(cadata=b"".join(tokens.tls.anchors))
        assert await Issuer(tokens, context)() == "app:s:1 grant_type=client_credentials"
        untrusted = Issuer(dataclasses.replace(tokens, url=f"{url}?key=secret"), None)
        with pytest.raises(ConfigurationError, match=f"^no token from the issuer {url}: .*CERTIFICATE_VERIFY_FAILED"):
            await untrusted()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"url": "file:token"}, "must begin with https://"),
        ({"url": "https://127.0.0.1/a secret"}, "without spaces"),
        ({"url": "https://app:secret@127.0.0.1/"}, "must not hold a user"),
        ({"headers": (("Authorization", "secret\r\nMore: 1"),)}, "invalid character"),
        ({"timeout_ms": 0}, "must be positive"),
    ],
)
def test_an_invalid_request_for_tokens_is_refused_without_its_secrets(changes, message):
    with pytest.raises(ConfigurationError, match=message) as raised:
        Issuer(SourceTokens(**{"url": "https://127.0.0.1/", **changes}), None)
    assert "secret" not in str(raised.value)


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "message"),
    [
        (f"{TRUSTING}ssl.crl.location=ca.crl", "c:3: ssl.crl.location: .* a link cannot carry a revocation list"),
        (f"{TOKENS}{URL}=file:token", f"c:3: {URL}: a link cannot read tokens from a file"),
        (f"{TOKENS}{URL}=https://app:secret@127.0.0.1/", f"c:3: {URL}: .* must not hold a user"),
        (f"{TLS}ssl.ca.location=probe\nssl.ca.pem=x", "c:2: ssl.ca.location: a link trusts the system's .* or its own"),
        (f"{TLS}ssl.truststore.locaton=ca.crt", "c:2: .* did you mean 'ssl.truststore.location'"),
        (f"{TLS}ssl.ca.location=missing.crt", "missing.crt: cannot be read"),
        (f"{TLS}ssl.keystore.location={STORES / 'new.jks'}\nssl.keystore.password=secret", "new.jks: .*password"),
        (f"{TLS}ssl.certificate.location=ann.crt\nssl.key.location=broker.key", "the key does not fit"),
        (f"{TLS}ssl.enabled.protocols=TLSv1.2\nssl.cipher.suites=TLS_AES_256_GCM_SHA384", "has no suite for TLSv1.2"),
        (f"{LOGIN}sasl.password=secret", "has to name the user and the password"),
        ("security.protocol=SASL_SSL", "Kerberos"),
    ],
)
def test_what_a_link_cannot_use_is_refused_without_secrets(text, message):
    with pytest.raises(ConfigurationError, match=message) as raised:
        access(text)
    assert "secret" not in str(raised.value)
