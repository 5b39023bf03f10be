"""A file that is not a complete capture is refused in one line."""

from __future__ import annotations

import pytest

from raftkafka.cli.main import main
from raftkafka.operations.capture.contents import CaptureError
from raftkafka.operations.capture.file import read_capture
from raftkafka.operations.capture.frames import MAGIC, read_frames, writing
from tests.support.links.captures import SAMPLE

CONTENT = SAMPLE.read_bytes()


def rewritten(path, old=b"", new=b""):
    with writing(str(path)) as out:
        for frame in list(read_frames(str(SAMPLE)))[:-1]:
            out.write(frame.kind, frame.payload.replace(old, new))
    return path


def test_the_writer_still_writes_the_frozen_framing(tmp_path):
    assert rewritten(tmp_path / "c").read_bytes() == CONTENT
    assert (tmp_path / "c").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("step", [41, pytest.param(1, marks=pytest.mark.release)])
def test_every_cut_and_every_changed_byte_is_noticed(tmp_path, step):
    for at in range(1, len(CONTENT), step):
        file = tmp_path / f"cut-{at}"
        file.write_bytes(CONTENT[:at])
        with pytest.raises(CaptureError, match="is cut short"):
            read_capture(file)
        file = tmp_path / f"changed-{at}"
        file.write_bytes(CONTENT[:at] + bytes([CONTENT[at] ^ 1]) + CONTENT[at + 1 :])
        with pytest.raises(CaptureError):
            read_capture(file)


@pytest.mark.parametrize(
    ("content", "said"),
    [
        (None, "does not exist"),
        (b"", "is not a capture"),
        (b'{"topic": "orders"}', "is not a capture"),
        (CONTENT[:-9], "is cut short"),
        (CONTENT + b"\n", "is damaged"),
        (MAGIC + b"\0\2", "from a newer version"),
    ],
    ids=["missing", "empty", "json", "short", "long", "newer"],
)
def test_rk_up_refuses_it_before_a_node_starts(tmp_path, capsys, content, said):
    if content is not None:
        (tmp_path / "c").write_bytes(content)
    assert main(["up", "--load", str(tmp_path / "c"), "--data-dir", str(tmp_path / "data")]) == 1
    [line] = capsys.readouterr().err.splitlines()
    assert said in line
    assert not (tmp_path / "data").exists()


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        (b'"orders"', b'"../orders"', "not a valid topic name"),
        (b'"partitions": 2', b'"partitions": 3', "do not match"),
        (b'"start_offset": 3', b'"start_offset": 4', "outside its slice"),
        (b'"offset": 5', b'"offset": "5"', "'offset' is missing or invalid"),
        (b"token", b"taken", "a batch has a wrong checksum"),
    ],
)
def test_valid_frames_with_invalid_payloads(tmp_path, old, new, said):
    with pytest.raises(CaptureError, match=said):
        read_capture(rewritten(tmp_path / "c", old, new))


def test_unknown_keys_are_ignored(tmp_path):
    file = rewritten(tmp_path / "c", b'"topic":', b'"later": 1, "topic":')
    assert read_capture(file).partitions == read_capture(SAMPLE).partitions


def test_an_interrupted_write_keeps_the_earlier_file(tmp_path):
    file = rewritten(tmp_path / "c")
    with pytest.raises(KeyboardInterrupt), writing(str(file)):
        raise KeyboardInterrupt
    assert [each.read_bytes() for each in tmp_path.iterdir()] == [CONTENT]
