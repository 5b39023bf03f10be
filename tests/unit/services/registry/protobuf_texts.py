"""Protobuf schemas for tests, and records that are written and read with them."""

from __future__ import annotations

from base64 import b64encode

from raftkafka.schemas.formats import parse, records
from raftkafka.schemas.formats.protobuf_files import Files

P3 = 'syntax = "proto3"; '
KINDS = "message Paid { int64 paid = 1; } message Refunded { int64 refunded = 1; }"
ENTRY = "message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }"
WITH_MAP = f"{P3} message Order {{ map<string, string> labels = 1; {KINDS} }}"
ENTRY_FIRST = f"{P3} message Order {{ repeated LabelsEntry labels = 1; {ENTRY} {KINDS} }}"

EARLIER = """syntax = "proto3";

message Order {
  map<string, string> labels = 1;
  message Paid {
    int64 paid = 1;
  }
  message Refunded {
    int64 refunded = 1;
  }
}
"""
"""What earlier releases have stored for `WITH_MAP`, for its descriptor and for `ENTRY_FIRST`."""


def schema(text, imports=()):
    return parse("PROTOBUF", text, imports)


def descriptor_of(text):
    return b64encode(Files().load("default", text).file.SerializeToString()).decode()


def read(text, body, imports=()):
    [outcome] = records.read(("PROTOBUF", text, imports), [body])
    return outcome if isinstance(outcome, str) else records.Reading(*outcome)


def write(text, document, message=None, imports=()):
    return records.write((("PROTOBUF", text, imports), message), [document.encode()])[0]
