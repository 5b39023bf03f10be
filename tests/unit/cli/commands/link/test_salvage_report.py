"""`rk link salvage` reads what `rk link promote` prints."""

from __future__ import annotations

import pytest

from raftkafka.cli.commands.link.report import show_promotion
from raftkafka.cli.commands.link.salvaging import read_report
from raftkafka.model.api.links import PromotedPartition, PromoteLinkResponse
from raftkafka.model.errors import RaftKafkaError

HEADLINE = b"link l: promoted 1 topic with 2 partitions by force, and the offsets of 0 groups\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_repeated_report_does_not_hide_aborted_transactions(capsys, tmp_path, encoding):
    for missing, aborted in ((5, 2), (-1, 0)):
        row = PromotedPartition(topic="7", partition=1, end_offset=9, missing=missing, aborted_transactions=aborted)
        show_promotion("l", PromoteLinkResponse(partitions=(row,), notes=("x",)), is_forced=True)
    (tmp_path / "report").write_text(capsys.readouterr().out, encoding)
    assert read_report(tmp_path / "report") == {("7", 1): (9, 2)}


@pytest.mark.parametrize("text", [b"", HEADLINE + b"t 0 4 0 0\n", b'{"partitions": [{}]}', b"{"])
def test_a_report_that_is_not_whole_is_refused(text, tmp_path):
    (tmp_path / "report").write_bytes(text)
    with pytest.raises(RaftKafkaError, match="is not the whole output"):
        read_report(tmp_path / "report")
