"""TLS between two in-memory ends: all store types, client certificates, and a one-line error for each mistake."""

from __future__ import annotations

import datetime
import ssl
from dataclasses import replace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

from raftkafka.adapters.tls import ListenerTls
from raftkafka.client.connection.tls import client_context
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.settings.tls import ClientAuth, StoreSettings, TlsSettings

NOW = datetime.datetime.now(datetime.UTC)


class Authority:
    """Signs certificates for one test run."""

    def __init__(self) -> None:
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "test authority")])
        self.certificate = self._sign(self.name, self.key, authority=True)

    @property
    def trusted(self) -> StoreSettings:
        return StoreSettings(pem=self.certificate.public_bytes(Encoding.PEM).decode())

    def issue(self, name: str, *, host: str = "localhost", days: int = 1) -> StoreSettings:
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name(
            [x509.NameAttribute(NameOID.ORGANIZATION_NAME, "Example"), x509.NameAttribute(NameOID.COMMON_NAME, name)]
        )
        certificate = self._sign(subject, key, host=host, days=days)
        plain = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        return StoreSettings(pem=(plain + certificate.public_bytes(Encoding.PEM)).decode())

    def _sign(self, subject, key, *, authority=False, host="", days=1):
        builder = (
            x509.CertificateBuilder()
            .subject_name(subject)
            .issuer_name(self.name)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(NOW - datetime.timedelta(days=10))
            .not_valid_after(NOW + datetime.timedelta(days=days))
            .add_extension(x509.BasicConstraints(ca=authority, path_length=None), critical=True)
        )
        if host:
            builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False)
        return builder.sign(self.key, hashes.SHA256())


@pytest.fixture(scope="module")
def authority():
    return Authority()


def server_context(settings):
    return ListenerTls("SSL", settings).server_context()


def peer_name(end):
    certificate = end.getpeercert(binary_form=True)
    return certificate and x509.load_der_x509_certificate(certificate).subject.rfc4514_string()


def shake(server: TlsSettings, client: TlsSettings, host: str = "localhost"):
    """Return both ends after the handshake, or raise the error of the end that fails first."""
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = [
        client_context(client).wrap_bio(to_client, to_server, server_hostname=host),
        server_context(server).wrap_bio(to_server, to_client, server_side=True),
    ]
    for _ in range(4):
        for end in ends:
            try:
                end.do_handshake()
            except ssl.SSLWantReadError:
                continue
    return ends


@pytest.mark.parametrize("protocols", [("TLSv1.2",), ("TLSv1.3",)])
def test_both_ends_know_each_other(authority, protocols):
    server = TlsSettings(
        keystore=authority.issue("kafka-1"),
        truststore=authority.trusted,
        client_auth=ClientAuth.REQUIRED,
        protocols=protocols,
    )
    client, accepted = shake(server, TlsSettings(keystore=authority.issue("alice"), truststore=authority.trusted))
    assert accepted.version() == protocols[0]
    assert peer_name(accepted) == "CN=alice,O=Example"
    assert peer_name(client) == "CN=kafka-1,O=Example"


def test_a_client_without_a_certificate(authority):
    server = TlsSettings(keystore=authority.issue("kafka-1"), truststore=authority.trusted)
    _, accepted = shake(replace(server, client_auth=ClientAuth.REQUESTED), TlsSettings(truststore=authority.trusted))
    assert peer_name(accepted) is None
    with pytest.raises(ssl.SSLError, match="peer did not return a certificate"):
        shake(replace(server, client_auth=ClientAuth.REQUIRED), TlsSettings(truststore=authority.trusted))


@pytest.mark.parametrize(
    ("issued", "trusts", "host", "reason"),
    [
        ({"days": -1}, True, "localhost", "certificate has expired"),
        ({}, False, "localhost", "certificate verify failed"),
        ({"host": "other.example.com"}, True, "localhost", "not valid for 'localhost'"),
    ],
)
def test_clients_refuse_bad_certificates(authority, issued, trusts, host, reason):
    trusted = authority.trusted if trusts else Authority().trusted
    with pytest.raises(ssl.SSLCertVerificationError, match=reason):
        shake(TlsSettings(keystore=authority.issue("kafka-1", **issued)), TlsSettings(truststore=trusted), host)


def test_one_line_for_each_mistake(authority, tmp_path):
    own, other = authority.issue("a"), authority.issue("b")
    mixed = own.pem[: own.pem.index("-----BEGIN CERT")] + other.pem[other.pem.index("-----BEGIN CERT") :]
    for settings, message in (
        (TlsSettings(), "ssl.keystore.location: a listener with TLS needs a certificate"),
        (TlsSettings(keystore=StoreSettings(location=tmp_path / "no.p12")), r"no\.p12: cannot be read: No such file"),
        (TlsSettings(keystore=authority.trusted), "has no private key"),
        (TlsSettings(keystore=StoreSettings(pem=mixed)), "the key does not fit the certificate"),
        (TlsSettings(keystore=own, client_auth=ClientAuth.REQUIRED), "needs the certificates to trust"),
        (TlsSettings(keystore=own, ciphers=("ROT13",)), "OpenSSL knows none of ROT13"),
    ):
        with pytest.raises(ConfigurationError, match=message):
            server_context(settings)
