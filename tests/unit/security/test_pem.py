"""PEM files as people, scripts and Windows save them: each is read whole, or refused."""

from __future__ import annotations

import base64
import textwrap

import pytest
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, PrivateFormat, pkcs7
from hypothesis import example, given, settings
from hypothesis import strategies as st

from raftkafka.model.errors import ConfigurationError
from raftkafka.security.pem import Block, blocks
from raftkafka.security.stores import read_anchors, read_keys
from tests.support.example_counts import examples
from tests.support.security.certificates import certify

ROOT = certify("root")
NODE = certify("node", ROOT)
PASSWORD = "pässword 비밀"
KEYS = {
    "plain": NODE.key_pem,
    "PKCS #8": NODE.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(PASSWORD.encode())),
    "traditional": NODE.key.private_bytes(
        Encoding.PEM, PrivateFormat.TraditionalOpenSSL, BestAvailableEncryption(PASSWORD.encode())
    ),
}
ATTRIBUTES = "Bag Attributes\n    friendlyName: Főtanúsítvány\nsubject=CN = node\n-----BEGIN"
SAVED = {
    "BOM": lambda text: text.encode("utf-8-sig"),
    "a BOM in each file": lambda text: text.replace("-----BEGIN", "\ufeff-----BEGIN").encode(),
    "UTF-16": lambda text: f"# 인증서\n{text}".replace("\n", "\r\n").encode("utf-16"),
    "UTF-16 without BOM": lambda text: text.encode("utf-16-be"),
    "UTF-16 appended": lambda text: text[: text.rindex("-----BEGIN")].encode() + ROOT.pem.decode().encode("utf-16"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: f"# comment\n{text}".replace("\n", "\r").encode(),
    "Latin-1": lambda text: f"Autorité\n{text}".encode("latin-1"),
    "Bag Attributes": lambda text: text.replace("-----BEGIN", ATTRIBUTES).encode(),
    "indented": lambda text: textwrap.indent(text, "\t  ").encode(),
    "no-break spaces": lambda text: textwrap.indent(text, "\xa0\xa0").encode(),
    "trailing spaces and blank lines": lambda text: text.replace("\n", "  \n\n").encode(),
    "one line": lambda text: text.replace("\n", " ").encode(),
    "JSON": lambda text: ('"' + text.replace("\n", "\\n") + '"').encode(),
    "continued lines": lambda text: text.replace("\n", " \\\n").encode(),
    "no final newlines": lambda text: text.replace("-\n-", "--").rstrip().encode(),
    "dashes": lambda text: text.replace("-----", "\u2014\u2013").encode(),
    "dashes in UTF-16": lambda text: text.replace("-----", "\u2014\u2013").encode("utf-16"),
    "ASCII appended to UTF-16": lambda text: text[: text.rindex("-----BEGIN")].encode("utf-16") + ROOT.pem,
    "other blocks": lambda text: f"-----BEGIN EC PARAMETERS-----\nBg==\n-----END EC PARAMETERS-----\n{text}".encode(),
    "commented out": lambda text: (textwrap.indent(certify("old").pem.decode(), "# ") + text).encode(),
}


@pytest.mark.long
@pytest.mark.parametrize("form", SAVED)
def test_every_form_gives_the_same_store(form):
    for key in KEYS.values():
        content = SAVED[form]((key + NODE.pem + ROOT.pem).decode())
        (store,) = read_keys(content, source="a.pem", key_password=PASSWORD)
        assert (store.key, store.chain) == (NODE.key_pem, NODE.pem + ROOT.pem)
        assert read_anchors(content, source="a.pem") == [NODE.der, ROOT.der]


@pytest.mark.parametrize(
    ("damaged", "message"),
    [
        (NODE.pem[:200], "BEGIN CERTIFICATE in line 1 has no END line"),
        (NODE.pem[28:], r"END CERTIFICATE in line \d+ has no BEGIN line"),
        (NODE.pem[:50] + b"*" + NODE.pem[51:], "the CERTIFICATE in line 1 is not Base64"),
        (NODE.pem[:93] + NODE.pem[158:], "the CERTIFICATE in line 1 is malformed"),
        (Block(label="CERTIFICATE", content=NODE.der + NODE.der).text, "the CERTIFICATE in line 1 is malformed"),
    ],
    ids=["cut", "no beginning", "typo", "line lost", "merged"],
)
def test_a_damaged_certificate_is_not_skipped(damaged, message):
    with pytest.raises(ConfigurationError, match=f"^a.pem: is damaged: {message}$"):
        read_anchors(damaged + b"\n" + ROOT.pem, source="a.pem")


def test_what_windows_exports():
    assert read_anchors(ROOT.der, source="a.cer") == [ROOT.der]
    for encoding in (Encoding.DER, Encoding.PEM):
        bundle = pkcs7.serialize_certificates([NODE.certificate, ROOT.certificate], encoding)
        assert set(read_anchors(bundle, source="a.p7b")) == {NODE.der, ROOT.der}


def test_a_certificate_that_a_bundle_distrusts_is_no_anchor():
    server_auth = bytes.fromhex("06082b06010505070301")
    trusted = Block(label="TRUSTED CERTIFICATE", content=ROOT.der + b"\x30\x0c\x30\x0a" + server_auth)
    rejected = Block(label="TRUSTED CERTIFICATE", content=NODE.der + b"\x30\x0c\xa0\x0a" + server_auth)
    assert read_anchors(trusted.text + rejected.text, source="a.pem") == [ROOT.der]


def test_a_file_that_is_still_in_base64_is_refused():
    with pytest.raises(ConfigurationError, match="has no certificate or key in PEM"):
        read_anchors(base64.b64encode(ROOT.pem), source="a.pem")


@settings(max_examples=examples(500))
@given(content=st.binary(min_size=1, max_size=200), form=st.sampled_from(sorted(SAVED.keys() - {"commented out"})))
@example(content=b"\xff" * 96, form="CRLF")  # every line begins with slashes
def test_no_content_is_taken_for_a_comment(content, form):
    text = Block(label="CERTIFICATE", content=content).text + ROOT.pem
    assert [each.content for each in blocks(SAVED[form](text.decode()))] == [content, ROOT.der]
