from __future__ import annotations

import csv
import io

import click
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from raftkafka.cli.main import main
from raftkafka.client.types import TopicPartition
from raftkafka.operations.text_formats.offsets_file import FORMULA, print_offsets, read_offsets, write_offsets
from raftkafka.operations.text_formats.reset_scope import datetime_ms, duration_ms, scope_of
from tests.support.paths import ROOT

T0, T1 = TopicPartition("t", 0), TopicPartition("u", 12)


def test_topics_and_their_partitions():
    assert scope_of(["t", "u:0", "v.w:1,22"]) == [("t", None), ("u", [0]), ("v.w", [1, 22])]
    for wrong in ("t:", ":1", "t:a", "t:1,", "", "t:-1", "t:\u0663"):
        with pytest.raises(click.BadParameter):
            scope_of([wrong])


def test_times_are_utc_unless_they_say_otherwise():
    assert datetime_ms("1970-01-01T00:00:01.500") == 1_500
    assert datetime_ms("1970-01-01T02:00:00.000+02:00") == 0
    assert datetime_ms("2023-11-14T22:13:20Z") == 1_700_000_000_000
    for wrong in ("yesterday", "1969-12-31T23:59:59", "", "2023-13-01T00:00:00"):
        with pytest.raises(click.BadParameter):
            datetime_ms(wrong)


def test_durations_are_those_of_iso_8601():
    assert duration_ms("P1DT2H3M4.5S") == (((24 + 2) * 60 + 3) * 60 + 4) * 1_000 + 500
    assert duration_ms("PT0S") == 0
    assert duration_ms("P3D") == 3 * 86_400_000
    for wrong in ("P", "PT", "1D", "P1H", "PT-1S", "", "P1.5D"):
        with pytest.raises(click.BadParameter):
            duration_ms(wrong)


@given(
    offsets=st.dictionaries(
        st.builds(
            TopicPartition, st.from_regex(r"[a-zA-Z0-9_-][a-zA-Z0-9._-]{0,19}", fullmatch=True), st.integers(0, 99)
        ),
        st.integers(0, 2**60),
        min_size=1,
    ),
    with_group=st.booleans(),
)
def test_what_is_exported_is_read_again(tmp_path_factory, offsets, with_group):
    file = tmp_path_factory.mktemp("offsets") / "offsets.csv"
    file.write_text(write_offsets("g", offsets.items(), with_group=with_group))
    assert read_offsets(file, "g") == offsets


@given(st.lists(st.text(" \t\r\n;,\"\ufeffg='", min_size=1, max_size=5), min_size=1, max_size=4, unique=True))
@example(["a;b;c", "a\tb\tc", "a ", "a"])
@example(["=1", "'=1", "''=1", " =1", "'a", "'"])
def test_an_export_of_groups_with_any_ids_is_read_again(tmp_path_factory, groups):
    file = tmp_path_factory.mktemp("offsets") / "offsets.csv"
    exports = [write_offsets(each, [(T0, offset)], with_group=True) for offset, each in enumerate(groups)]
    file.write_bytes("".join(exports).encode())
    assert [read_offsets(file, each) for each in groups] == [{T0: offset} for offset in range(len(groups))]


@pytest.mark.parametrize("group", ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", " =1", "a;=1;", "a\t=1", "a\n=1"])
@pytest.mark.parametrize("separator", ",;\t")
def test_no_name_is_a_formula_in_a_spreadsheet(group, separator):
    text = write_offsets(group, [(TopicPartition("-A1", 0), 5)], with_group=True)
    (row,) = csv.reader(io.StringIO(text, newline=""), delimiter=separator)
    assert not [cell for cell in row if cell.lstrip().startswith(tuple("=+-@"))]


@pytest.mark.parametrize("content", ["'-a,0,5", "-a,0,5", "'=g,'-a,0,5", "=g,-a,0,5", "'=g;'-a;0;5"])
def test_a_name_is_read_with_and_without_its_apostrophe(tmp_path, content):
    (tmp_path / "offsets.csv").write_text(content)
    assert read_offsets(tmp_path / "offsets.csv", "=g") == {TopicPartition("-a", 0): 5}


def test_the_console_takes_the_same_cells_for_formulas():
    script = (ROOT / "raftkafka/console/static/js/components/export.js").read_text()
    assert f"const FORMULA = /{FORMULA.pattern}/;" in script


def test_an_export_is_utf_8_in_every_locale(monkeypatch):
    monkeypatch.setattr("sys.stdout", stdout := io.TextIOWrapper(io.BytesIO(), "ascii", "backslashreplace"))
    print_offsets("Zoë", {TopicPartition("t", 0): 5}, with_group=True)
    assert stdout.buffer.getvalue() == "Zoë,t,0,5\n".encode()


def test_spaces_that_an_editor_has_left_around_a_group_are_ignored(tmp_path):
    (tmp_path / "offsets.csv").write_text(" g ,t,0,5\n")
    assert read_offsets(tmp_path / "offsets.csv", "g") == {T0: 5}


PLAIN = "logs,0,5\nlogs,1,1234\n"


@pytest.mark.parametrize(
    "content",
    [
        PLAIN.encode("utf-8-sig"),
        PLAIN.encode("utf-16"),
        PLAIN.replace("\n", "\r\n").encode(),
        PLAIN.replace(",", ";").encode(),
        PLAIN.replace(",", "\t").encode("utf-16"),
        b"sep=;\r\nlogs;0;5\r\nlogs;1;1234\r\n",
        b'"logs", "0", "5"\n logs , 1 ,"1234"\n',
        b"logs,0,5,\n,,,\n\nlogs,1,1234,\n",
        b"logs,0,5.0\nlogs,1,1234.00\n",
        b"logs;0,0;5,0\nlogs;1,0;1234,0\n",
        b"Saved by A, B, and C\ntopic;partition;offset\nlogs;0;5\nlogs;1;1234;\n",
        b"Offsets, by partition, of May\ntopic;partition;offset\nlogs;0;5\nlogs;1;1234\n",
        b"sep=,\na;b;c,logs,0,1\ng,logs,0,5\ng,logs,1,1234\n",
        b"May; final,,\ntopic,partition,offset,note\nlogs,0,5,a;b\nlogs,1,1234,c;d\n",
        b"Topic,Partition,Offset\n" + PLAIN.encode(),
        "토픽;파티션;오프셋\nlogs;0;5\nlogs;1;1234\n".encode("cp949"),
        b"Offsets of May,,\n,,\nOFFSET,TOPIC,PARTITION\n5,logs,0\n1234,logs,1\n",
        b"GROUP,TOPIC,PARTITION,CURRENT-OFFSET,LOG-END-OFFSET,LAG\ng,logs,0,5,9,4\ng,logs,1,1234,1234,0\nh,logs,0,1,9,8\n",
    ],
)
def test_files_of_spreadsheets_mean_the_same(tmp_path, content):
    file = tmp_path / "offsets.csv"
    file.write_bytes(content)
    assert read_offsets(file, "g") == {TopicPartition("logs", 0): 5, TopicPartition("logs", 1): 1234}


@pytest.mark.parametrize(
    "offset", ["1.000", '"1,000"', "1 000", "1\u00a0000", "1.23E+11", "\uff11", "#REF!", "", "5.5"]
)
def test_a_number_that_may_be_another_is_refused_with_its_line(tmp_path, offset):
    file = tmp_path / "offsets.csv"
    file.write_text(f"logs,0,5\nlogs,1,{offset}\n")
    with pytest.raises(click.BadParameter, match=r"offsets\.csv:2: not topic,partition,offset"):
        read_offsets(file, "g")


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"t,0\n", "1: not topic,partition,offset"),
        (b"t,0,1\n\nt,zero,1\n", "3: not topic"),
        (b"t,0,-1\n", "not topic"),
        (b"t,0,1\nt,0,1\nt,0,3\n", "3: t-0 has two offsets, 1 and 3"),
        (b"other,t,0,1\n", "holds no offsets of group 'g'"),
        (b"", "holds no offsets"),
        ("é,t,0,1\n".encode("cp1252"), ":1: this line is not in UTF-8"),
        ("t,0,1\n".encode("utf-16-le"), "UTF-16 without a byte-order mark"),
        (b"two words,0,1\n", ":1: topic name 'two words' is illegal"),
        (b"\xff\xfea", "damaged"),
        (b'"t,0,1\n', "offsets.csv"),
    ],
)
def test_a_file_that_cannot_be_read_says_where(tmp_path, content, reason):
    file = tmp_path / "offsets.csv"
    file.write_bytes(content)
    with pytest.raises(click.BadParameter, match=reason):
        read_offsets(file, "g")


@pytest.mark.parametrize(
    "arguments",
    [
        ["reset-offsets", "g", "--topic", "t"],
        ["reset-offsets", "g", "--topic", "t", "--to-earliest", "--to-offset", "0"],
        ["reset-offsets", "g", "--to-earliest"],
        ["reset-offsets", "g", "--topic", "t", "--to-earliest", "--execute", "--dry-run"],
        ["reset-offsets", "g", "--topic", "t", "--to-offset", "-1"],
        ["reset-offsets", "g", "--topic", "t", "--shift-by", "x"],
        ["reset-offsets", "g", "--topic", "t", "--by-duration", "tomorrow"],
        ["reset-offsets", "g", "--from-file", "/nowhere"],
        ["reset-offsets"],
        ["describe", "--watch", "0"],
        ["delete"],
        ["delete-offsets", "g"],
    ],
)
def test_wrong_usage_is_one_line_and_exit_code_2(arguments, capsys):
    assert main(["group", *arguments, "--bootstrap-server", "localhost:1"]) == 2
    assert capsys.readouterr().err.count("\n") == 1


@pytest.mark.parametrize("option", [["--partition", "0"], ["--timestamp", "0"], ["--until-end"]])
def test_a_group_decides_where_it_reads(option, capsys):
    assert main(["consume", "t", "--group", "g", *option]) == 2
    assert "rk group reset-offsets" in capsys.readouterr().err
