"""The tools for log files tell records that a producer sent malformed from damage."""

import json

import pytest

from raftkafka.cli.main import main
from raftkafka.record.header import stamp
from tests.support.protocol.odd_batches import stored_kinds
from tests.unit.operations.kafka_scripts.dumping import dump

KINDS = stored_kinds(1_700_000_000_000)
UNDECODABLE = 5


@pytest.fixture
def segment(tmp_path):
    batches = [bytearray(each) for each in KINDS.values()]
    for number, each in enumerate(batches):
        stamp(each, 0, 2 * number, 0)
    path = tmp_path / f"{0:020}.log"
    path.write_bytes(b"".join(batches))
    return path


def test_verify_names_undecodable_batches_and_finds_no_damage(segment, capsys):
    assert main(["log", "verify", str(segment), "--deep"]) == 0
    assert capsys.readouterr().out.count("not damaged, but") == UNDECODABLE
    assert main(["log", "verify", str(segment), "--deep", "--json"]) == 0
    told = json.loads(capsys.readouterr().out)
    assert (told["problems"], len(told["undecodable"])) == ([], UNDECODABLE)


def test_a_dump_goes_on_after_an_undecodable_batch(segment, capsys):
    assert main(["log", "dump", str(segment), "--deep"]) == 0
    shown = capsys.readouterr().out
    assert (shown.count("isvalid: true"), shown.count("undecodable: ")) == (len(KINDS), UNDECODABLE)
    assert shown.count("| offset: ") == 2 * (len(KINDS) - UNDECODABLE)
    assert str(dump(capsys, segment, "--deep-iteration")).count("| offset: ") == 2 * (len(KINDS) - UNDECODABLE)
