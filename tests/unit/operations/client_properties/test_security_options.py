"""The function with which a program logs in as `rk` does."""

from __future__ import annotations

import pytest

from raftkafka.client import RaftKafkaError
from raftkafka.client_properties import security_options


def test_a_file_gives_the_login_and_nothing_else(tmp_path):
    file = tmp_path / "client.properties"
    file.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=b\nacks=1\n"
    )
    assert security_options(str(file)) == {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "PLAIN",
        "sasl_plain_username": "a",
        "sasl_plain_password": "b",
    }


def test_no_file_gives_no_settings():
    assert security_options(None) == {}


def test_a_misspelt_security_key_is_refused(tmp_path):
    file = tmp_path / "client.properties"
    file.write_text("security.protocl=SSL\n")
    with pytest.raises(RaftKafkaError, match=r"did you mean 'security\.protocol'"):
        security_options(str(file))
