"""The calls into OpenSSL are made only through a pointer that has been checked, and are never left out silently."""

import ctypes
import ssl

import pytest

from raftkafka.client.connection import openssl


@pytest.mark.skipif(openssl._library() is None, reason="this Python hides its OpenSSL")
@pytest.mark.parametrize("wrong", [ctypes.c_void_p(), ctypes.create_string_buffer(1 << 16)])
def test_a_pointer_to_something_else_is_not_used(monkeypatch, wrong):
    monkeypatch.setattr(openssl, "_pointer_of", lambda _: wrong)
    assert openssl._library.__wrapped__() is None


def test_authorities_that_cannot_be_named_cause_a_warning(monkeypatch, caplog):
    monkeypatch.setattr(openssl, "_library", lambda: None)
    openssl.name_authorities(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), [b""])
    assert "cannot name the authorities" in caplog.text
