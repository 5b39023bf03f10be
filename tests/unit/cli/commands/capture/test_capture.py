"""The options of `rk capture`."""

from __future__ import annotations

import pytest

from raftkafka.cli.commands.capture.arguments import bounds_of, masked_parts, topics_of
from raftkafka.cli.main import main
from raftkafka.operations.capture.slices import AtOffset, AtTime


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ("", "at least one --topic"),
        ("--topic t --last 5 --from 3", "cannot be combined"),
        ("--topic t --from 5 --to 5", "is not before"),
        ("--topic t --from yesterday", "is not an offset"),
        ("--topic t --to -1", "is not an offset"),
        ("--topic t --to @9999999999999999999", "is not an offset"),
        ("--topic t --from committed", "needs a --group"),
        ("--topic t --mask none,keys", "cannot be combined"),
        ("--topic t --mask names", "is not one of"),
    ],
)
def test_wrong_usage(tmp_path, capsys, options, said):
    assert main(["capture", "--bootstrap-server", "no:address", *options.split(), str(tmp_path / "c")]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert said in line


def test_values_are_masked_unless_masking_is_off():
    assert masked_parts([]) == {"values"}
    assert masked_parts(["keys"]) == {"keys", "values"}
    assert masked_parts(["key,headers"]) == masked_parts(["all"]) == {"keys", "values", "headers"}
    assert masked_parts(["none"]) == set()


def test_offsets_and_times():
    assert bounds_of(None, "20240531", "PT1S", now_ms=5_000) == (AtOffset(offset=20240531), AtTime(timestamp_ms=4_000))
    assert bounds_of(None, "1970-01-01T01:00:01+01:00", None, now_ms=0) == (AtTime(timestamp_ms=1_000), None)


def test_a_repeated_topic_adds_partitions():
    assert topics_of(["a:0", "a:2", "b", "b:1"]) == {"a": [0, 2], "b": None}
