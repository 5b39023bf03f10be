"""Records whose writer counts the messages of a Protobuf schema in another way than its stored text."""

from __future__ import annotations

import pytest

from raftkafka.schemas.formats.records import Reading
from tests.unit.services.registry.protobuf_texts import EARLIER, P3, WITH_MAP, descriptor_of, read, schema, write

pytestmark = pytest.mark.long


def stored(source):
    return schema(source).text(normalize=False)


def test_an_index_past_the_blocks_names_the_message_that_a_map_has_shifted():
    assert read(stored(WITH_MAP), b"\4\0\4\x08\5") == Reading("protobuf", '{"refunded":5}', "Order.Refunded")
    assert "name no message" in read(stored(WITH_MAP), b"\4\0\6\x08\5")
    without_map = stored(WITH_MAP.replace("map<string, string>", "string"))
    assert "name no message" in read(without_map, b"\4\0\4\x08\5")


def test_a_shifted_message_is_shown_with_a_warning_only_if_it_fits_better():
    text = stored(WITH_MAP.replace("refunded = 1", "refunded = 2"))
    assert read(text, b"\4\0\2\x10\5") == Reading("protobuf", '{"refunded":5}', "Order.Refunded")
    paid = read(text, b"\4\0\2\x08\5")
    assert (paid.text, paid.message) == ('{"paid":5}', "Order.Paid")
    assert "may be Order.Refunded" in paid.doubt
    neither = read(text, b"\4\0\2\x18\5")
    assert (neither.message, neither.doubt) == ("Order.Refunded", None)


def test_a_shift_at_an_outer_level_is_followed():
    text = stored(P3 + "message M { map<bool, bool> m = 1; message A { message B { int32 b = 1; } } }")
    assert read(text, b"\6\0\2\0\x08\5") == read(text, b"\6\0\0\0\x08\5") == Reading("protobuf", '{"b":5}', "M.A.B")


def test_a_written_path_leads_somewhere_in_the_served_descriptor():
    text = EARLIER.replace("paid = 1;\n", "paid = 1;\n    message Tip {\n    }\n")
    assert write(text, "{}", "Tip") == b"\6\0\2\0"


def test_a_descriptor_with_a_group_keeps_its_indexes():
    text = stored(descriptor_of("message M { optional group G = 1 {} message A { message B {} } }"))
    for record in (b"\4\0\2", b"\6\0\2\0"):
        assert write(text, "{}", read(text, record).message) == record
