"""Behaviour that differs between versions and builds of Python."""

from __future__ import annotations

import shutil
import sysconfig
from pathlib import Path
from typing import NamedTuple

import pytest

from raftkafka.adapters import sync_threads
from raftkafka.client.producer import compiled as producer
from raftkafka.model import frozen
from raftkafka.model.interpreter import suits_compiled
from raftkafka.record import compiled as codec
from raftkafka.record.build import encode_records
from raftkafka.record.iterate import decode_records

CAN_COMPILE = shutil.which("cc") is not None and Path(sysconfig.get_path("include"), "Python.h").exists()


@pytest.mark.skipif(not CAN_COMPILE, reason="needs a C compiler: apt install gcc python3-dev")
@pytest.mark.parametrize("module", [sync_threads, producer, frozen, codec], ids=lambda each: each.__name__)
def test_compiled_modules_load_on_supported_interpreters(module):
    assert module.IS_COMPILED is suits_compiled()


def test_tuples_created_in_c_hash_like_ordinary_tuples():
    @frozen.frozen_tuple
    class Pair(NamedTuple):
        topic: str
        partition: int

    assert hash(Pair("orders", 1)) == hash(("orders", 1))
    [record] = decode_records(bytes(encode_records([(b"key", b"value", 1, (("name", b"content"),))])))
    assert hash(record) == hash((*record,))
