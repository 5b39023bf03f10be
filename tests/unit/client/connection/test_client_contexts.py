"""Every TLS client trusts a root, an issuing CA or the server's own certificate, and nothing else."""

from __future__ import annotations

import contextlib
import re
import ssl
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from raftkafka.client.connection.tls import client_context
from raftkafka.client.http_request import trusting
from raftkafka.settings.tls import StoreSettings, TlsSettings
from tests.support.paths import ROOT

PEM = serialization.Encoding.PEM
ISSUERS = {"root": "root", "issuing": "root", "localhost": "issuing", "stranger": "stranger"}
CLIENTS = {
    "http with a file": trusting,
    "http with the system's": lambda _: trusting(),
    "kafka with a file": lambda path: client_context(TlsSettings(truststore=StoreSettings(location=path))),
    "kafka with the system's": lambda _: client_context(TlsSettings()),
}


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory, now = tmp_path_factory.mktemp("chain"), datetime.now(UTC)
    keys = {name: ec.generate_private_key(ec.SECP256R1()) for name in ISSUERS}
    for name, issuer in ISSUERS.items():
        subject, signer = (x509.Name.from_rfc4514_string(f"CN={each}") for each in (name, issuer))
        times = now - timedelta(days=1), now + timedelta(days=1)
        builder = x509.CertificateBuilder(signer, subject, keys[name].public_key(), 1, *times)
        builder = builder.add_extension(x509.BasicConstraints(ca=name != "localhost", path_length=None), critical=True)
        builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        (directory / name).write_bytes(builder.sign(keys[issuer], hashes.SHA256()).public_bytes(PEM))
    key = keys["localhost"].private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    chain = b"".join((directory / name).read_bytes() for name in ("localhost", "issuing"))
    (directory / "server").write_bytes(key + chain)
    return directory


def shake_hands(client: ssl.SSLContext, certificates: Path, name: str = "localhost") -> None:
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(certificates / "server")
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = client.wrap_bio(back, there, server_hostname=name), server.wrap_bio(there, back, server_side=True)
    for end in ends * 2:
        with contextlib.suppress(ssl.SSLWantReadError):
            end.do_handshake()
    ends[0].do_handshake()


@pytest.mark.parametrize("client", CLIENTS.values(), ids=CLIENTS)
def test_any_certificate_of_the_chain_is_an_anchor(client, certificates, monkeypatch):
    def trusting_only(name: str) -> ssl.SSLContext:
        monkeypatch.setenv("SSL_CERT_FILE", str(certificates / name))
        return client(certificates / name)

    for anchor in ("root", "issuing", "localhost"):
        shake_hands(trusting_only(anchor), certificates)
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(trusting_only("stranger"), certificates)
    with pytest.raises(ssl.SSLCertVerificationError, match="mismatch"):
        shake_hands(trusting_only("localhost"), certificates, "elsewhere")


def test_one_module_creates_the_contexts():
    creation = re.compile(rb"PROTOCOL_TLS_CLIENT|create_default_context|PARTIAL_CHAIN")
    found = [path.name for path in (ROOT / "raftkafka").rglob("*.py") if creation.search(path.read_bytes())]
    # own_listener.py only wraps a context that it is given. prometheus_service.py has a script for a host without raftkafka.
    assert sorted(found) == ["client_contexts.py", "own_listener.py", "prometheus_service.py"]
