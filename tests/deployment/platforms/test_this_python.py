"""Behaviour that differs between versions and builds of Python."""

from __future__ import annotations

from raftkafka.record.build import encode_records
from raftkafka.record.iterate import decode_records


def test_tuples_created_in_compiled_code_hash_like_ordinary_tuples():
    [record] = decode_records(bytes(encode_records([(b"key", b"value", 1, (("name", b"content"),))])))
    assert hash(record) == hash((*record,))
