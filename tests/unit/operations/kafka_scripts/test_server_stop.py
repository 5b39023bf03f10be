"""`kafka-server-stop.sh` on a fake /proc: it finds the brokers, selects among them, and signals no other process."""

from __future__ import annotations

import signal
from collections.abc import Callable
from pathlib import Path

import pytest

from raftkafka.operations.kafka_scripts.server_stop import main, started_with

PYTHON = "/opt/kafka/.venv/bin/python3"
START = "/opt/kafka/.venv/bin/kafka-server-start.sh"
Started = Callable[..., None]


def refuse(pid: int, number: int) -> None:
    """Replaces `os.kill`: the pids in these tests may belong to real processes."""
    raise AssertionError(f"signal {number} for {pid}")


@pytest.fixture
def proc(tmp_path: Path) -> Path:
    (tmp_path / "proc").mkdir()
    (tmp_path / "proc" / "uptime").write_text("1 1\n")
    return tmp_path / "proc"


@pytest.fixture
def started(proc: Path, tmp_path: Path) -> Started:
    """Create the /proc entry of a process; `properties` becomes server.properties in its working directory."""

    def start(pid: int, *words: str, properties: str = "") -> None:
        directory = tmp_path / f"cwd-{pid}"
        directory.mkdir()
        (directory / "server.properties").write_text(properties)
        entry = proc / str(pid)
        (entry / "ns").mkdir(parents=True)
        (entry / "ns" / "pid").symlink_to(Path("/proc/self/ns/pid").readlink())
        (entry / "cwd").symlink_to(directory)
        (entry / "cmdline").write_bytes(b"".join(word.encode() + b"\0" for word in words))

    return start


@pytest.mark.parametrize(
    ("line", "found"),
    [
        (f"{PYTHON} {START} server.properties", "server.properties"),
        (f"{PYTHON} {START} a.properties --override broker.id=3", "a.properties"),
        (
            "python3.12 -u -X dev -m raftkafka.operations.kafka_scripts.server_start /etc/a.properties",
            "/etc/a.properties",
        ),
        ("python -m raftkafka.kafka_scripts.server_start /etc/a.properties", "/etc/a.properties"),
        ("python /usr/local/bin/rk broker server.properties", "server.properties"),
        ("python -m raftkafka.cli.main broker server.properties", "server.properties"),
        (f"{PYTHON} {START} -daemon server.properties", None),  # exits on its own; its child is the broker
        (f"{PYTHON} {START} --help", None),
        ("python /usr/local/bin/rk broker --check server.properties", None),
        ("python -m raftkafka.cli.main broker server.properties --with-parent 7", None),
        ("python /usr/local/bin/rk topic list", None),
        ("python /usr/local/bin/rk up", None),
        (f"vim {START} server.properties", None),
        (f"bash -c {START} server.properties", None),
        (f"sudo {START} server.properties", None),
        (f"python -c {START} server.properties", None),
        ("python work.py rk broker server.properties", None),
        ("java -cp x kafka.Kafka server.properties", None),
        ("python", None),
        ("", None),
    ],
)
def test_only_command_lines_of_brokers_count(line: str, found: str | None) -> None:
    started = started_with(line.split())
    assert (started and started[0]) == found


def test_all_brokers_get_the_signal_and_nothing_else(proc: Path, started: Started) -> None:
    started(11, PYTHON, START, "server.properties")
    started(12, "python", "/bin/rk", "broker", "server.properties")
    started(13, "tail", "-f", "kafka-server-start.sh")
    started(14)  # a kernel thread
    sent: list[tuple[int, int]] = []
    assert main([], proc=proc, kill=lambda *each: sent.append(each)) == 0
    assert sent == [(11, signal.SIGTERM), (12, signal.SIGTERM)]


@pytest.mark.parametrize(
    ("option", "pids"),
    [
        ("--node-id=1", [21]),
        ("--node-id=2", [22]),
        ("--node-id=7", [23]),
        ("--process-role=broker", [22]),
        ("--process-role=controller,broker", [21, 23]),
        ("--process-role=broker --node-id=1", [21]),
        ("--node-id=9", []),
    ],
)
def test_options_name_some_of_them(
    option: str, pids: list[int], proc: Path, started: Started, capsys: pytest.CaptureFixture[str]
) -> None:
    here = "controller.quorum.voters=1@localhost:9093\n"
    elsewhere = "controller.quorum.voters=1@other:9093\ncluster.secret.file=secret\n"
    started(21, PYTHON, START, "server.properties", properties=f"node.id=1\n{here}")
    started(22, PYTHON, START, "server.properties", properties=f"node.id=2\n{elsewhere}")
    started(23, PYTHON, START, "server.properties", "--override", "node.id=7", properties="node.id=1\n")
    started(24, PYTHON, START, "gone.properties")
    sent: list[int] = []
    assert main(option.split(), proc=proc, kill=lambda pid, _: sent.append(pid)) == (0 if pids else 1)
    assert sent == pids
    assert capsys.readouterr().out == ("" if pids else "No kafka server to stop\n")


def test_without_a_broker_the_exit_code_is_1(proc: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([], proc=proc) == 1
    assert capsys.readouterr().out == "No kafka server to stop\n"


def test_a_unit_of_systemd_stops_its_own_broker(proc: Path, started: Started, monkeypatch: pytest.MonkeyPatch) -> None:
    started(71, PYTHON, START, "server.properties")
    started(72, PYTHON, START, "server.properties")
    for main_pid, pids in (("72", [72]), ("9", [71, 72])):  # 9: a shell that started them
        monkeypatch.setenv("MAINPID", main_pid)
        sent: list[int] = []
        assert main([], proc=proc, kill=lambda pid, _, sent=sent: sent.append(pid)) == 0
        assert sent == pids


@pytest.mark.parametrize(("name", "number"), [("KILL", 9), ("SIGINT", 2), ("15", 15)])
def test_signal_of_the_environment(
    name: str, number: int, proc: Path, started: Started, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SIGNAL", name)
    started(31, PYTHON, START, "server.properties")
    sent: list[int] = []
    assert main([], proc=proc, kill=lambda _, signal: sent.append(signal)) == 0
    assert sent == [number]


def test_wrong_usage_stops_nothing(
    proc: Path, started: Started, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    started(41, PYTHON, START, "server.properties")
    assert main(["--node-id=x"], proc=proc, kill=refuse) == 1
    assert main(["--nodeid=1"], proc=proc, kill=refuse) == 1
    monkeypatch.setenv("SIGNAL", "GENTLY")
    assert main([], proc=proc, kill=refuse) == 1
    assert [line.partition(" (see")[0] for line in capsys.readouterr().err.splitlines()] == [
        "Cannot parse argument 'x' of option node-id",
        "nodeid is not a recognized option",
        "SIGNAL=GENTLY is not a signal",
    ]


def test_what_belongs_to_others_is_named(proc: Path, started: Started, capsys: pytest.CaptureFixture[str]) -> None:
    started(51, PYTHON, START, "server.properties")
    started(52, PYTHON, START, "server.properties")

    def kill(pid: int, _: int) -> None:
        raise PermissionError if pid == 51 else ProcessLookupError

    assert main([], proc=proc, kill=kill) == 1
    assert capsys.readouterr().err == "process 51 cannot be stopped: it belongs to another user\n"


def test_brokers_in_containers_are_left_alone(proc: Path, started: Started) -> None:
    started(61, PYTHON, START, "server.properties")
    (proc / "61" / "ns" / "pid").unlink()
    (proc / "61" / "ns" / "pid").symlink_to("pid:[1]")
    assert main([], proc=proc, kill=refuse) == 1
