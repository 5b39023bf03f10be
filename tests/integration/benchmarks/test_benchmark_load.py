"""The load generator works in every variant, and fails on an error code. Rates are not judged here."""

from __future__ import annotations

import shutil
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from benchmarks.load.brokers import raftkafka
from benchmarks.load.control import Control
from benchmarks.load.generator import Load, LoadError
from benchmarks.load.workloads import VARIANTS, Shape, Variant

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
]

SHAPE = Shape(partitions=7, connections=2, in_flight=3, per_request=2, records=300, record_bytes=900)
WITH_LOGINS = Variant(tls=True, logins=True)


@contextmanager
def load_on(variant, directory, **settings):
    if variant.tls and not Path("/usr/include/openssl/ssl.h").exists():
        pytest.skip("needs OpenSSL's headers: apt install libssl-dev")
    with raftkafka(variant, directory, settings) as brokers, Control(brokers.ports, brokers.authority) as control:
        yield Load(brokers, control, SHAPE, variant.codec)


@pytest.mark.parametrize("name", VARIANTS)
def test_what_is_produced_is_stored_and_fetched(name, tmp_path):
    with load_on(VARIANTS[name], tmp_path) as load:
        samples = load.round(0.2, 0.1)
    assert samples["produce"].requests >= SHAPE.connections * SHAPE.in_flight
    assert samples["fetch"].megabytes > 0


def test_an_error_code_fails_the_run(tmp_path):
    with (
        load_on(VARIANTS["plain"], tmp_path, message_max_bytes=1_000) as load,
        pytest.raises(LoadError, match="code 10"),
    ):
        load.produce(0.1)


def test_a_user_who_has_logged_in_has_only_the_rights_of_its_acls(tmp_path):
    with load_on(WITH_LOGINS, tmp_path) as load:
        assert load.round(0.1, 0.1)["fetch"].megabytes > 0
        load.create_topic("without-acl")
        with pytest.raises(LoadError, match="code 29"):
            load.produce(0.1)


def test_a_refused_login_fails_the_run(tmp_path, monkeypatch):
    with load_on(WITH_LOGINS, tmp_path) as load:
        monkeypatch.setattr("benchmarks.load.rights.USER", "unknown")
        with pytest.raises(LoadError, match="login failed with error code 58"):
            load.produce(0.1)
