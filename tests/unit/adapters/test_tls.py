"""TLS between two in-memory ends: stores, versions, cipher suites, and a one-line error for each mistake."""

from __future__ import annotations

import ssl
from dataclasses import replace
from pathlib import Path

import pytest

from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.client.connection.security import client_security
from raftkafka.client.connection.tls import client_context
from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.tls import KEYS, ClientAuth, StoreSettings, TlsSettings, tls_of
from tests.support.security.certificates import certify, peer_of, shake
from tests.unit.security.keystores import STORES

ROOT = certify("root")
TEAM = certify("team", ROOT, authority=True)
NODE, ALICE, BOB = certify("node", ROOT), certify("alice", ROOT), certify("bob", TEAM)
SERVER = TlsSettings(keystore=NODE.keystore, truststore=ROOT.truststore)
MUTUAL = replace(SERVER, client_auth=ClientAuth.REQUIRED)
CLIENT = TlsSettings(truststore=ROOT.truststore)


def connect(server, client=CLIENT, host="localhost"):
    return shake(ListenerTls("SSL", server).server_context(), client_context(client), host)


def parsed(keys):
    return tls_of(lambda key: KEYS[key](keys[key]) if key in keys else None)


def with_keys(settings, keys):
    return replace(parsed(keys), keystore=settings.keystore, truststore=settings.truststore)


def inline(*parts):
    return StoreSettings(pem=b"".join(parts).decode())


@pytest.mark.parametrize("protocols", [("TLSv1.2",), ("TLSv1.3",)])
def test_both_ends_know_each_other(protocols):
    client, accepted = connect(replace(MUTUAL, protocols=protocols), replace(CLIENT, keystore=ALICE.keystore))
    assert (accepted.version(), peer_of(accepted), peer_of(client)) == (protocols[0], "alice", "node")


def test_a_client_without_a_certificate():
    _, accepted = connect(replace(SERVER, client_auth=ClientAuth.REQUESTED))
    assert peer_of(accepted) is None
    with pytest.raises(ssl.SSLError, match="peer did not return a certificate"):
        connect(MUTUAL)


@pytest.mark.parametrize(
    ("node", "reason"),
    [
        (certify("node", ROOT, days=-1), "certificate has expired"),
        (certify("node", certify("root")), "certificate verify failed"),
        (certify("node", ROOT, host="other.example.com"), "not valid for 'localhost'"),
    ],
    ids=["expired", "forged", "another host"],
)
def test_clients_refuse_bad_certificates(node, reason):
    with pytest.raises(ssl.SSLCertVerificationError, match=reason):
        connect(TlsSettings(keystore=node.keystore))


@pytest.mark.parametrize("anchor", [TEAM, BOB], ids=["issuer", "own certificate"])
def test_every_certificate_of_a_truststore_is_an_anchor(anchor):
    server = replace(MUTUAL, truststore=anchor.truststore)
    assert peer_of(connect(server, replace(CLIENT, keystore=BOB.keystore))[1]) == "bob"
    assert peer_of(connect(TlsSettings(keystore=BOB.keystore), TlsSettings(truststore=anchor.truststore))[0]) == "bob"
    with pytest.raises(ssl.SSLCertVerificationError):
        connect(server, replace(CLIENT, keystore=ALICE.keystore))


def test_a_chain_that_begins_with_the_root():
    keystore = inline(ROOT.pem, TEAM.pem, BOB.pem, BOB.key_pem)
    assert peer_of(connect(TlsSettings(keystore=keystore))[0]) == "bob"


@pytest.mark.long
def test_a_listener_offers_a_key_of_each_type_and_none_that_has_expired():
    expired, other = certify("expired", ROOT, days=-1), certify("rsa", ROOT, with_rsa=True)
    keystore = inline(*[each.key_pem + each.pem for each in (expired, NODE, other)])
    for suite, name in (("ECDSA", "node"), ("RSA", "rsa")):
        client = replace(CLIENT, ciphers=(f"TLS_ECDHE_{suite}_WITH_AES_128_GCM_SHA256",))
        assert peer_of(connect(TlsSettings(keystore=keystore), client)[0]) == name


def test_a_client_with_several_keys_presents_that_of_a_trusted_authority():
    foreign = certify("foreign", certify("elsewhere"))
    keystore = inline(foreign.key_pem, foreign.pem, ALICE.key_pem, ALICE.pem)
    assert peer_of(connect(MUTUAL, replace(CLIENT, keystore=keystore))[1]) == "alice"


@pytest.mark.parametrize(
    ("keys", "version", "suite"),
    [
        ({"ssl.cipher.suites": "TLS_AES_128_GCM_SHA256"}, "TLSv1.3", "TLS_AES_128_GCM_SHA256"),
        ({"ssl.cipher.suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"}, "TLSv1.2", "ECDHE-ECDSA-AES128-GCM-SHA256"),
        (
            {"ssl.cipher.suites": "SSL_RSA_WITH_3DES_EDE_CBC_SHA, TLS_CHACHA20_POLY1305_SHA256"},
            "TLSv1.3",
            "TLS_CHACHA20_POLY1305_SHA256",
        ),
        ({"ssl.cipher.suites": "ECDHE-ECDSA-AES128-GCM-SHA256"}, "TLSv1.3", "TLS_AES_256_GCM_SHA384"),
        (
            {"ssl.cipher.suites": "ECDHE+AESGCM:!AES256", "ssl.enabled.protocols": "TLSv1.2,TLSv1.1,TLSv1"},
            "TLSv1.2",
            "ECDHE-ECDSA-AES128-GCM-SHA256",
        ),
        ({"ssl.enabled.protocols": ""}, "TLSv1.3", "TLS_AES_256_GCM_SHA384"),
    ],
)
def test_limits_hold_at_either_end(keys, version, suite):
    for end, _ in (connect(with_keys(SERVER, keys)), connect(SERVER, with_keys(CLIENT, keys))):
        assert (end.version(), end.cipher()[0]) == (version, suite)


@pytest.mark.parametrize("other", ["TLS_AES_256_GCM_SHA384", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"])
def test_a_suite_that_is_not_listed_is_refused(other):
    with pytest.raises(ssl.SSLError):
        connect(replace(SERVER, ciphers=("TLS_AES_128_GCM_SHA256",)), replace(CLIENT, ciphers=(other,)))


def test_ssl_protocol_limits_clients_only():
    keys = {"ssl.protocol": "TLSv1.2"}
    assert connect(SERVER, with_keys(CLIENT, keys))[0].version() == "TLSv1.2"
    assert connect(with_keys(SERVER, keys))[0].version() == "TLSv1.3"


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("ssl.enabled.protocols", "TLSv1.1,TLSv1", "versions before TLSv1.2 are not supported"),
        ("ssl.enabled.protocols", "TLSv1.2,TLS1.3", "'TLS1.3' is no version of TLS"),
        ("ssl.cipher.suites", "TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM", "TLS_AES_256_GCM is not a supported"),
        ("ssl.cipher.suites", "SSL_RSA_WITH_RC4_128_MD5", "obsolete"),
        ("ssl.keystore.type", "PKCS11", "convert the file"),
        ("ssl.protocol", "DTLS", "is none of"),
        ("ssl.provider", "BCJSSE", "cannot load Java classes"),
    ],
)
def test_values_that_are_refused(key, value, message):
    with pytest.raises(ValueError, match=message):
        parsed({key: value})


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (TlsSettings(), "ssl.keystore.location: a listener with TLS needs a certificate"),
        (TlsSettings(keystore=StoreSettings(location=Path("no.p12"))), r"no\.p12: cannot be read: No such file"),
        (TlsSettings(keystore=ROOT.truststore), "has no private key"),
        (TlsSettings(keystore=inline(NODE.key_pem)), "has no certificate"),
        (TlsSettings(keystore=inline(NODE.key_pem, ALICE.pem)), "the key does not fit the certificate"),
        (replace(MUTUAL, truststore=StoreSettings()), "needs the certificates to trust"),
        (replace(SERVER, ciphers=("ROT13",)), "OpenSSL knows none of ROT13"),
        (replace(SERVER, ciphers=("TLS_AES_128_GCM_SHA256",), protocols=("TLSv1.2",)), "has no suite for TLSv1.2"),
        (
            replace(SERVER, truststore=replace(ROOT.truststore, location=STORES / "trust.pem")),
            "keep the file or the PEM",
        ),
    ],
)
def test_one_line_for_each_mistake(settings, message):
    with pytest.raises(ConfigurationError, match=message):
        ListenerTls("SSL", settings)


@pytest.mark.parametrize(
    "content", [b"", b"\r\n", b"\xef\xbb\xbf", b"# to do\n", b"<html>404</html>", NODE.key_pem], ids=range(6)
)
def test_a_useless_ca_file_never_selects_the_systems_authorities(tmp_path, content):
    (tmp_path / "ca.pem").write_bytes(content)
    with pytest.raises(ConfigurationError, match=r"^ssl_cafile .*ca\.pem: (is empty|has no certificate)"):
        client_security({"security_protocol": "SSL", "ssl_cafile": str(tmp_path / "ca.pem")})


@pytest.mark.parametrize("key", ["ssl.truststore.location", "ssl.truststore.certificates"])
def test_an_unfilled_truststore_never_selects_the_systems_authorities(key):
    with pytest.raises(ConfigurationError, match=r"^ssl\.truststore: is empty"):
        client_context(parsed({key: ""}))


def test_separate_files_and_a_directory_of_authorities(tmp_path):
    for name, content in {"alice.crt": ALICE.pem, "alice.key": ALICE.key_pem, "other.pem": TEAM.pem}.items():
        (tmp_path / name).write_bytes(content)
    files = {"ssl_cafile": tmp_path, "ssl_certfile": tmp_path / "alice.crt", "ssl_keyfile": tmp_path / "alice.key"}
    options = {"security_protocol": "SSL", **{name: str(path) for name, path in files.items()}}
    with pytest.raises(ConfigurationError, match="is a directory without hashed names"):
        client_security(options)
    (tmp_path / "0123abcd.0").write_bytes(ROOT.pem)
    context = client_security(options).tls
    assert context.get_ca_certs(binary_form=True) == [ROOT.der]
    assert peer_of(shake(ListenerTls("SSL", MUTUAL).server_context(), context)[1]) == "alice"
