"""The security keys in the properties of `rk` and of Kafka's scripts, in the forms of Java and of librdkafka."""

import ssl
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from raftkafka.client.admin.admin import Admin
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.reading import properties_in
from raftkafka.operations.client_properties.security import options_of
from raftkafka.operations.kafka_scripts.settings import arguments_for
from tests.unit.operations.client_properties.security_files import (
    JAAS,
    LOGIN,
    TLS,
    TOKENS,
    TRUSTING,
    broker_context,
    files,
    inline,
    issuer,
)

__all__ = ["files"]  # fixtures

PROVIDERS = "org.apache.kafka.common.config.provider"


def options(text, encoding="utf-8"):
    Path("c").write_bytes(text.encode(encoding))
    return options_of(read_file("c"))


def credentials(text, encoding="utf-8"):
    found = options(text, encoding)
    return found["sasl_plain_username"], found["sasl_plain_password"]


def name_after_handshake(text, host="broker"):
    """The name in the certificate that the client shows to the broker, if any."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = options(text)["ssl_context"].wrap_bio(down, up, server_hostname=host)
    broker = broker_context().wrap_bio(up, down, server_side=True)
    for side in (client, broker, client):
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    broker.do_handshake()
    certificate = broker.getpeercert()
    return certificate and certificate["subject"][-1][0][1]


@pytest.mark.parametrize("encoding", ["latin-1", "utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
def test_a_file_is_read_as_editors_save_it(encoding, line_end, capsys):
    text = f"{LOGIN}# für die Überwachung\n! too\n{JAAS}".replace("\n", line_end)
    assert credentials(text, encoding) == ("ann", "grün")
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    ("written", "password", "warns"),
    [
        (r"a\b\tc", r"a\b\tc", False),
        (r"a\user\\", r"a\user\\", False),
        ("ends\\", "ends\\", False),
        ("con\\\n  tinued", "continued", False),
        (r"a\\b\u00e9", r"a\bé", True),
        ("a#b=${c:d} ", "a#b=${c:d}", False),
    ],
)
def test_a_backslash_in_a_password_of_librdkafka_is_kept_unless_java_wrote_it(written, password, warns, capsys):
    assert credentials(f"sasl.username=SALES\\ann\nsasl.password={written}\n{LOGIN}") == ("SALES\\ann", password)
    assert ("c:2: sasl.password: the backslashes are read as Java's escapes" in capsys.readouterr().err) == warns


@pytest.mark.long
@pytest.mark.parametrize(
    "identity",
    [
        "ssl.certificate.location=ann.crt\nssl.key.location=ann.key",
        "ssl.key.location=ann.key\nssl.certificate.location=ann.crt",
        "ssl.certificate.location=ann.pem",
        "ssl.certificate.pem={crt}\nssl.key.pem={key}",
        "ssl.certificate.location=ann.crt\nssl.key.pem={key}",
        "ssl.certificate.pem={crt}\nssl.key.location=ann.key",
        "ssl.keystore.location=broker.pem\nssl.certificate.location=ann.pem",
        "ssl.certificate.location=broker.pem\nssl.keystore.location=ann.pem",
    ],
)
def test_the_certificate_and_its_key_may_be_files_or_text(identity):
    assert name_after_handshake(TRUSTING + identity.format(crt=inline("ann.crt"), key=inline("ann.key"))) == "ann"


@pytest.mark.long
@pytest.mark.parametrize(
    "trust",
    [
        "ssl.ca.location=hashed",
        "ssl.ca.pem={ca}",
        "ssl.ca.location=other.crt\nssl.ca.pem={ca}",
        "ssl.ca.location=probe\nssl.ca.pem={ca}",
        "ssl.ca.location=other.crt\nenable.ssl.certificate.verification=false",
    ],
)
def test_the_authorities_may_be_a_directory_or_text(trust):
    Path("hashed").mkdir()
    Path("hashed/0123abcd.0").write_bytes(Path("ca.crt").read_bytes())
    assert name_after_handshake(TLS + trust.format(ca=inline("ca.crt"))) is None
    with pytest.raises(ssl.SSLCertVerificationError):
        name_after_handshake(f"{TLS}ssl.ca.location=other.crt")


def test_the_check_of_the_host_name_can_be_turned_off_in_both_spellings():
    for value in ("", "none"):
        assert name_after_handshake(f"{TRUSTING}ssl.endpoint.identification.algorithm={value}", "alias") is None
    with pytest.raises(ssl.SSLCertVerificationError, match="alias"):
        name_after_handshake(TRUSTING, "alias")


def test_a_revoked_broker_is_not_trusted():
    now = datetime.now(UTC) - timedelta(minutes=1)
    broker = x509.load_pem_x509_certificate(Path("broker.crt").read_bytes())
    revoked = x509.RevokedCertificateBuilder(broker.serial_number, now).build()
    builder = x509.CertificateRevocationListBuilder(broker.issuer, now, now + timedelta(days=1), [], [revoked])
    signed = builder.sign(load_pem_private_key(Path("ca.key").read_bytes(), None), SHA256())
    Path("ca.crl").write_bytes(signed.public_bytes(Encoding.PEM))
    with pytest.raises(ssl.SSLCertVerificationError, match="revoked"):
        name_after_handshake(f"{TRUSTING}ssl.crl.location=ca.crl")


def test_a_revocation_list_in_utf_16_is_refused_with_the_form_it_needs():
    Path("wide.crl").write_text("-----BEGIN X509 CRL-----\nQQ==\n-----END X509 CRL-----\n", encoding="utf-16")
    with pytest.raises(ConfigurationError, match=r"wide\.crl cannot be read .* it must be in UTF-8"):
        options(f"{TRUSTING}ssl.crl.location=wide.crl")


async def test_an_empty_token_file_is_named():
    (file := Path("token").absolute()).write_text("\n")
    found = options(f"{TOKENS}sasl.oauthbearer.token.endpoint.url={file.as_uri()}")
    with pytest.raises(ConfigurationError, match=r"c:3: .*/token: the file is empty"):
        await found["sasl_oauth_token_provider"]()


def test_placeholders_are_resolved_in_every_value(monkeypatch, capsys):
    monkeypatch.setenv("WHO", "ann")
    Path("secrets").write_text("password=blue heron \n")
    Path("c").write_text(
        f"{LOGIN}config.providers=file,env\nconfig.providers.file.class={PROVIDERS}.FileConfigProvider\n"
        f"config.providers.env.class={PROVIDERS}.EnvVarConfigProvider\nclient.id=${{env:WHO}}\n"
        'sasl.jaas.config=M required username="${env:WHO}" password="${file:secrets:password}";'
    )
    found = arguments_for(Admin, read_file("c"))
    assert (found["client_id"], found["sasl_plain_username"], found["sasl_plain_password"]) == (
        "ann",
        "ann",
        "blue heron",
    )
    assert capsys.readouterr().err == ""


def test_the_jaas_file_of_kafka_opts_serves_if_the_properties_name_no_user(monkeypatch):
    monkeypatch.setenv("KAFKA_OPTS", "-Djava.security.auth.login.config=jaas.conf -Dsecret=kite")
    assert credentials(LOGIN + JAAS) == ("ann", "grün")
    with pytest.raises(ConfigurationError, match=r"login\.config=jaas\.conf: cannot be read"):
        options(LOGIN)
    modules = (
        'ScramLoginModule required username=x password=y; PlainLoginModule required username=bob password="${secret}";'
    )
    Path("jaas.conf").write_text(f"KafkaServer {{ {modules} }};")
    with pytest.raises(ConfigurationError, match="has no section KafkaClient"):
        options(LOGIN)
    Path("jaas.conf").write_text(f"KafkaClient {{ {modules} }};")
    assert credentials(LOGIN) == ("bob", "kite")


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("security.protocl=SSL", r"c:1: security.protocl: unknown key; did you mean 'security.protocol'"),
        ("\xa0security.protocol=SSL", r"c:1: .* written as '\\xa0security.protocol'; did you mean"),
        ("SECURITY_PROTOCOL=SSL", "c:1: .* did you mean 'security.protocol'"),
        ("security.protocol=SSL # ours", "c:1: security.protocol must be one of"),
        (f"{TLS}ssl.truststore.locaton=ca.crt", "c:2: .* did you mean 'ssl.truststore.location'"),
        (f"{TLS}ssl.ca.location=", "c:2: ssl.ca.location: is empty"),
        (f"{TLS}ssl.sigalgs.list=RSA+SHA256", "c:2: ssl.sigalgs.list: is not supported"),
        (f"{TLS}ssl.engine.factory.class=com.example.Ours", "c:2: ssl.engine.factory.class: "),
        (f"{TLS}ssl.crl.location=ca.crt", "c:2: ssl.crl.location: ca.crt has no revocation list"),
        (f"{TLS}enable.ssl.certificate.verification=no", "c:2: .* must be true or false"),
        (f"{TLS}ssl.certificate.location=ann.crt\nssl.key.location=broker.key", "broker.key: the key does not fit"),
        (f"{LOGIN}{JAAS}sasl.login.class=com.example.Ours", "c:6: sasl.login.class: is not supported"),
        (f"{LOGIN}sasl.jaas.config=M required username=a password=secret tokenauth=true;", "c:3: .* delegation"),
        (f"{LOGIN}sasl.jaas.config=M required\n username=a password=secret;", "c:3: .* must end with a backslash"),
        (f"{LOGIN}sasl.username=a\nsasl.password=${{file:a:b}}", "c:4: sasl.password: .* cannot be resolved"),
        (f"{LOGIN}ssl.truststore.password=\\usecret", "c:3: malformed escape"),
        (f"{TOKENS}sasl.oauthbearer.assertion.file=a", "c:3: sasl.oauthbearer.assertion.file: is not supported"),
        (f"{TOKENS}sasl.jaas.config=M required extension_pool=a;", "c:3: .* extensions"),
        ("a=1\0\n", "c: the file is no text file"),
    ],
)
def test_what_cannot_be_applied_is_refused_with_its_line_and_without_secrets(text, message):
    with pytest.raises(ConfigurationError, match=message) as raised:
        options(text)
    assert "secr" not in str(raised.value).replace("and its secret", "")


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        ("ssl.ca.location=missing", "c:1: ssl.ca.location has no effect, because security.protocol is PLAINTEXT"),
        (f"{TRUSTING}sasl.mechanism=PLAIN", "c:3: sasl.mechanism has no effect, because security.protocol is SSL"),
        (f"{TRUSTING}ssl.client.auth=required", "c:3: ssl.client.auth has no effect"),
        (f"{LOGIN}sasl.kerberos.service.name=kafka\n{JAAS}", "c:3: sasl.kerberos.service.name has no effect"),
        (f"{LOGIN}sasl.enabled.mechanisms=PLAIN\n{JAAS}", "c:3: sasl.enabled.mechanisms has no effect"),
    ],
)
def test_a_key_without_effect_in_kafka_gets_a_warning(text, warning, capsys):
    options(text)
    [line] = capsys.readouterr().err.splitlines()
    assert warning in line


@pytest.mark.parametrize(
    "client",
    [
        'sasl.jaas.config=M required clientId=app clientSecret="s:1" scope=kafka ssl.truststore.location=ca.crt;',
        (
            "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=s:1\n"
            "sasl.oauthbearer.scope=kafka\nhttps.ca.location=ca.crt"
        ),
        (
            "sasl.oauthbearer.client.credentials.client.id=app\nsasl.oauthbearer.client.credentials.client.secret=s:1\n"
            "sasl.jaas.config=M required clientId=old scope=kafka ssl.truststore.location=ca.crt;"
        ),
    ],
)
async def test_a_token_is_fetched_with_the_keys_of_either_library(client, capsys):
    with issuer() as url:
        provider = options(f"{TOKENS}sasl.oauthbearer.token.endpoint.url={url}\n{client}")["sasl_oauth_token_provider"]
        assert await provider() == "app:s:1 grant_type=client_credentials&scope=kafka"
    assert capsys.readouterr().err == ""


def test_quotation_marks_around_a_value_are_kept_with_a_warning():
    told = []
    assert properties_in(b'a.b=1\nsasl.password="x"', source="f", warn=told.append)["sasl.password"] == '"x"'
    assert told == ["f:2: the quotation marks are part of the value"]


async def test_a_token_file_may_have_any_encoding(tmp_path):
    Path("token").write_text("a.b.c\r\n", encoding="utf-16")
    found = options(f"{TOKENS}sasl.oauthbearer.token.endpoint.url={(tmp_path / 'token').as_uri()}")
    assert await found["sasl_oauth_token_provider"]() == "a.b.c"


@pytest.mark.parametrize("key", ["ssl.keystore.location", "ssl.keystore.key", "ssl.certificate.location"])
def test_an_empty_keystore_setting_means_no_certificate(key):
    assert name_after_handshake(f"{TRUSTING}{key}=\nssl.keystore.password=\n") is None
