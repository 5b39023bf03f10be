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
from benchmarks.load.workloads import VARIANTS, Shape

pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
]

SHAPE = Shape(partitions=7, connections=2, in_flight=3, per_request=2, records=300, record_bytes=900)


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
