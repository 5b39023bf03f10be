"""`kafka-storage.sh`: ids in Kafka's format, and a `format` command that validates but writes nothing."""

from __future__ import annotations

import re
from base64 import urlsafe_b64decode
from pathlib import Path

import pytest

from raftkafka.operations.kafka_scripts.arguments import run_parsed
from raftkafka.operations.kafka_scripts.feature_levels import RELEASES
from raftkafka.operations.kafka_scripts.storage import main, parser, random_uuid
from tests.support.paths import ROOT


def run(*words: str) -> int:
    return run_parsed(parser(), main, words)


@pytest.fixture
def properties(tmp_path: Path) -> Path:
    path = tmp_path / "server.properties"
    path.write_text(f"node.id=1\nlog.dirs={tmp_path}/a,{tmp_path}/b\n")
    return path


def files(directory: Path) -> dict[str, bytes]:
    return {str(each): each.read_bytes() for each in directory.rglob("*") if each.is_file()}


def use(directory: Path) -> None:
    directory.mkdir()
    (directory / "meta.properties").write_text("version=1\ncluster.id=c\nbroker.id=1\ndirectory.id=d\nunsynced=true\n")


def test_random_ids_are_16_bytes_and_no_option() -> None:
    ids = {random_uuid() for _ in range(300)}
    assert len(ids) == 300
    assert all(len(urlsafe_b64decode(each + "==")) == 16 and len(each) == 22 and each[0] != "-" for each in ids)


def test_formatting_checks_the_settings_and_writes_nothing(
    properties: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run("format", "--standalone", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", str(properties)) == 0
    assert capsys.readouterr().out.splitlines() == [
        f"{properties}: node 1 can be started with this file.",
        "Nothing needs formatting and nothing was written: a node makes its log directories when it starts.",
        "The cluster generates its own id in place of MkU3OEVBNTcwNTJENDM2Qg; kafka-cluster.sh cluster-id shows it.",
    ]
    assert [each.name for each in tmp_path.iterdir()] == ["server.properties"]
    properties.write_text("node.id=one\n")
    assert run("format", "--standalone", "-t", "x", "-c", str(properties)) == 1
    assert capsys.readouterr().err.startswith(f"{properties}:1: node.id")


def test_directories_in_use_are_left_as_they_are(
    properties: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    use(tmp_path / "b")
    before = files(tmp_path)
    assert run("format", "-t", "x", "-c", str(properties)) == 1
    assert capsys.readouterr().err.startswith(
        f"Log directory {tmp_path}/b is already formatted. Use --ignore-formatted"
    )
    assert run("format", "-t", "x", "-c", str(properties), "--ignore-formatted") == 0
    assert files(tmp_path) == before


def test_voters_are_those_of_the_file(properties: Path, capsys: pytest.CaptureFixture[str]) -> None:
    voters = "1@127.0.0.1:9093,2@127.0.0.1:9095"
    form = ("format", "-t", "x", "-c", str(properties))
    directories = "1@127.0.0.1:9093:JEXY6aqzQY-32P5TStzaFg,2@127.0.0.1:9095:MvDxzVmcRsaTz33bUuRU6A"
    assert run(*form, "--initial-controllers", directories) == 1
    assert f"write controller.quorum.voters={voters} there" in capsys.readouterr().err
    with properties.open("a") as file:
        file.write(f"controller.quorum.voters={voters}\ncluster.secret.file={properties.parent}/secret\n")
    (properties.parent / "secret").write_text("0123456789abcdef")
    assert run(*form, "--initial-controllers", directories) == 0
    assert run(*form, "--standalone") == 1
    assert "names 2 nodes in controller.quorum.voters" in capsys.readouterr().err
    assert run(*form, "--initial-controllers", "1@a") == 1
    assert "not id@host:port:directory" in capsys.readouterr().err


def test_info_shows_directories_and_what_is_missing(
    properties: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    info = ("info", "-c", str(properties))
    assert run(*info) == 1
    assert capsys.readouterr().out == (
        f"Found problems:\n  {tmp_path}/a does not exist\n  {tmp_path}/b does not exist\n\n"
    )
    use(tmp_path / "a")
    (tmp_path / "b").mkdir()
    assert run(*info) == 1
    assert capsys.readouterr().out == (
        f"Found log directories:\n  {tmp_path}/a\n  {tmp_path}/b\n\n"
        "Found metadata: {cluster.id=c, directory.id=d, node.id=1, version=1}\n\n"
        f"Found problem:\n  {tmp_path}/b is not formatted.\n\n"
    )
    (tmp_path / "b").rmdir()
    use(tmp_path / "b")
    assert run(*info) == 0


def test_feature_levels(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("version-mapping") == 0
    level, _, _ = capsys.readouterr().out.partition(" ")
    assert run("feature-dependencies", "--feature", level) == 0
    assert capsys.readouterr().out == f"{level} has no dependencies.\n"


def test_each_release_of_the_manual_maps_to_its_level(capsys: pytest.CaptureFixture[str]) -> None:
    page = (ROOT / "docs" / "operations" / "compatibility.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| (\d+\.\d+\.\d+) \| .* \| (\d+) \|$", page, re.MULTILINE)
    assert [version for version, _ in rows] == list(RELEASES)
    for version, level in rows:
        assert run("version-mapping", "--release-version", version) == 0
        assert capsys.readouterr().out == f"metadata.version={level} ({version})\n"
