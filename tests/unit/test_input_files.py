"""The bounded reader, the limits of parsed files, and a guard against reads that bypass them."""

import ast
import io
import os
import sys
from pathlib import Path

import pytest

from raftkafka import _input_files
from raftkafka._input_files import Limit, bounded_path, parse_list, read_bounded, read_stream, read_typed_line, read_url
from raftkafka.operations.cluster_file import expansion, nodes
from raftkafka.operations.cluster_file.contents import MistakesError
from raftkafka.operations.cluster_file.reading import read
from raftkafka.operations.text_formats import lines
from raftkafka.settings.files import properties
from raftkafka.settings.load import UnusableSettingsError, load
from tests.support.paths import ROOT

SMALL = Limit(1 << 20, "tests")

UNBOUNDED = {
    # Files that raftkafka, its package or the system has written
    "_cgroups.py",
    "adapters/disk/os_disk.py",
    "adapters/system/place.py",
    "operations/capture/loading.py",
    "cli/commands/demo/run.py",
    "model/compiled/sources.py",
    "console/runbooks.py",
    "console/static_files.py",
    "operations/kafka_scripts/server_stop.py",
    "node/start_directories.py",
    "operations/container/start.py",
    "operations/deploy/packaged.py",
    "operations/deploy/remote/libraries.py",
    "operations/deploy/remote/program.py",
    "operations/local/loading.py",
    "operations/local/lost_data.py",
    "operations/local/processes.py",
    "operations/local/unfinished_load.py",
    "operations/pod/joining.py",
    "operations/pod/kubernetes_api.py",
    "operations/pod/starting.py",
    "tasks/application.py",
    "testing/processes.py",
    # Methods with these names that read no file
    "schemas/formats/avro.py",
    "schemas/formats/avro_records.py",
}


def reads_everything(node):
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and not node.args:
        is_file = ast.unparse(node.func.value) in ("file", "sys.stdin", "sys.stdin.buffer")
        return is_file and node.func.attr in ("read", "readline", "readlines")
    return isinstance(node, ast.Attribute) and node.attr in ("read_bytes", "read_text")


def test_no_other_module_reads_a_whole_file():
    package, found = ROOT / "raftkafka", set()
    for path in package.rglob("*.py"):
        text = path.read_text(encoding="utf-8")
        is_suspect = any(each in text for each in (".read_bytes", ".read_text", "file.read", "stdin."))
        if is_suspect and any(map(reads_everything, ast.walk(ast.parse(text)))):
            found.add(path.relative_to(package).as_posix())
    assert found == UNBOUNDED, "read a file that a user names through raftkafka/_input_files.py"


def test_the_manual_states_each_limit():
    table = (ROOT / "docs/reference/cli.md").read_text(encoding="utf-8").partition("## Limits of input files")[2]
    table = table.partition("\n## ")[0]
    sizes = [each.size for each in vars(_input_files).values() if isinstance(each, Limit)]
    counts = [_input_files.VALUES_MAX, properties.LINES_MAX, properties.SETTINGS_MAX]
    for each in [*sizes, f"{lines.LINE_MAX_BYTES >> 20} MiB", *(f"{count:,}" for count in counts)]:
        assert f" {each}" in table


@pytest.mark.parametrize("size", [0, 1, 256 << 10, SMALL.bytes_max])
def test_a_file_up_to_the_limit_is_read_whole(tmp_path, size):
    (file := tmp_path / "file").write_bytes(b"x" * size)
    assert read_bounded(file, SMALL) == read_url(file.as_uri(), SMALL) == b"x" * size


def test_one_more_byte_is_refused_and_never_cut_off(tmp_path):
    (file := tmp_path / "file").write_bytes(b"x" * (SMALL.bytes_max + 1))
    with pytest.raises(OSError, match="larger than 1 MiB, the limit for tests") as caught:
        read_bounded(file, SMALL)
    assert caught.value.filename == str(file)
    with pytest.raises(ValueError, match="larger than 1 MiB"):
        read_url(file.as_uri(), SMALL)


def test_a_stream_is_not_read_far_beyond_the_limit():
    stream = io.BytesIO(bytes(3 * SMALL.bytes_max))
    with pytest.raises(OSError, match="larger than"):
        read_stream(stream, "pipe", SMALL)
    assert stream.tell() < 2 * SMALL.bytes_max


def test_only_a_file_url_is_read():
    with pytest.raises(ValueError, match="must begin with file:"):
        read_url("data:,token", SMALL)


def test_a_library_gets_a_copy_of_a_pipe():
    reading, writing = os.pipe()
    os.write(writing, b"certificate")
    os.close(writing)
    with open(reading, "rb"), bounded_path(f"/dev/fd/{reading}", SMALL) as copy:
        assert Path(copy).read_bytes() == b"certificate"
    assert not Path(copy).exists()


def test_a_typed_line_leaves_the_next_one(monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"y\nn\n")))
    assert [read_typed_line(), read_typed_line()] == [b"y\n", b"n\n"]


def test_too_many_values_are_refused_before_parsing(tmp_path):
    (file := tmp_path / "file").write_bytes(b"[]," * (_input_files.VALUES_MAX // 2 + 1))
    with pytest.raises(OSError, match="more than 5,000,000 values"):
        parse_list(file, pytest.fail)


def test_a_parser_that_runs_out_of_memory_names_the_file(tmp_path):
    (file := tmp_path / "file").write_bytes(b"[]")
    with pytest.raises(OSError, match=r"too large for the memory.*file"):
        parse_list(file, lambda _: bytes(1 << 60))


def mistakes(text):
    with pytest.raises(MistakesError) as caught:
        read(text.encode())
    return [text for _, text in caught.value.mistakes]


def test_aliases_count_as_what_they_stand_for(monkeypatch):
    levels = "".join(f"  - &a{n + 1} [{', '.join([f'*a{n}'] * 10)}]\n" for n in range(9))
    [text] = mistakes(f"version: 1\nacls:\n  - &a0 x\n{levels}")
    assert "more than 5,000,000 values" in text
    monkeypatch.setattr(expansion, "LISTS", SMALL)
    [text] = mistakes(f"version: 1\nacls: [&a {'x' * 10_000}{', *a' * 200}]")
    assert "larger than 1 MiB" in text


def test_an_alias_inside_its_anchor_is_refused():
    assert mistakes("version: 1\ntopics: &a {t: *a}") == ["an alias cannot stand inside its own anchor"]


def test_the_yaml_of_another_program_is_one_mistake():
    assert mistakes("apiVersion: v1\nkind: Pod\nspec: {}") == ["this is no cluster file; rk export prints one"]


def test_the_list_of_mistakes_ends_and_quotes_no_long_value():
    found = mistakes("version: 1\ntopics:\n" + "".join(f"  t{n}: {{partitions: {'x' * 2_000}}}\n" for n in range(150)))
    assert len(found) == nodes.MISTAKES_MAX + 1
    assert max(map(len, found)) < 500


@pytest.mark.parametrize(
    "text",
    [
        "",
        "# only a comment",
        "acks all",
        "acks: all\nretries: 3",
        "listeners=",
        "node.id: 1\nlog.dirs /data\nbroker.rack a",
        "**broker.id**=1\nthen\nstart it",
        "SCRAM-SHA-256=[password=x]",
        "ssl.keystore.key=-----BEGIN\n" + "".join(f"line{n}\n" for n in range(150)),
    ],
)
def test_whatever_may_be_settings_is_read(text):
    properties.check_kind(text)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("hunter2", "not of the form key=value"),
        ('{"version": 1}', "not of the form key=value"),
        ("my.topic,0,5\nmy.topic,1,5", "not of the form key=value"),
        ("topics:\n  orders:\n    partitions: 3", "not of the form key=value"),
        ("a.b=c\n" + "".join(f"line {n}\n" for n in range(201)), "not of the form key=value"),
        ("".join(f"a{n}=b\n" for n in range(2_001)), "more than 2,000 entries"),
        ("node.id=1\n" + "".join(f"A{n}=b\n" for n in range(21)), "21 of its 22 keys are unknown, the first in line 2"),
        ("\r" * 100_001, "more than 100,000 lines"),
    ],
    ids=range(8),
)
def test_other_text_is_one_error(text, expected):
    with pytest.raises(UnusableSettingsError, match=expected) as caught:
        load(text, source="file")
    assert len(caught.value.errors) == 1


def test_a_long_value_is_not_quoted_whole():
    with pytest.raises(UnusableSettingsError, match=r"node\.id") as caught:
        load(f"node.id={'x' * 10_000}", source="file")
    assert len(str(caught.value)) < 500
