"""The built image under runc: its user, its files, its defaults and its signals."""

import json
import os
import signal
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from raftkafka.model.compiled.sources import RUNTIME, SOURCES, STAMP
from tests.deployment.containers.clients import consume, produce
from tests.deployment.containers.engine import PATIENCE_S
from tests.support.waiting import wait_until

QUICK_GROUPS = {"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"}


@pytest.mark.long
def test_without_variables_one_node_runs_as_process_1_and_keeps_its_records(engine):
    mounts = {"/var/lib/kafka/data": engine.volume("data", "/var/lib/kafka/data")}
    engine.publish(9092, "kafka", 9092)
    node = engine.run(mounts=mounts).wait_for_log()
    produce(engine, 9092, b"first")
    status = dict(line.split(":\t") for line in Path(f"/proc/{node.pid}/status").read_text().splitlines())
    assert (status["NSpid"].split()[-1], status["Uid"].split()[0], status["CapEff"]) == ("1", "1000", "0" * 16)
    assert "/append/appender.cpython" in Path(f"/proc/{node.pid}/maps").read_text()
    assert "Read-only file system" in node.execute("touch", "/home/appuser/file").stderr
    assert node.execute("nc", "-z", "localhost", "9644").returncode != 0
    [warning] = [line for line in node.log.splitlines() if " WARNING " in line]
    assert "PLAINTEXT://:9092" in warning
    assert node.stop() == 0

    engine.run(mounts=mounts, env=QUICK_GROUPS).wait_for_log()
    produce(engine, 9092, b"second")
    assert consume(engine, 9092, 2) == {b"first", b"second"}


@pytest.mark.long
def test_it_has_every_compiled_module_and_all_byte_code_but_no_compiler(engine):
    root = engine.image.root
    [package] = root.glob("opt/raftkafka/lib/python*/site-packages/raftkafka")
    compiled = {each.name.partition(".")[0] for each in package.rglob("*.so")}
    assert compiled == {name.rpartition(".")[2] for name in (RUNTIME, STAMP, *SOURCES)}
    assert len(list(package.rglob("*.pyc"))) == len(list(package.rglob("*.py")))
    assert not [each for each in ("cc", "gcc", "ld") if os.path.lexists(root / "usr/bin" / each)]


@pytest.mark.long
def test_any_user_of_group_0_runs_it_from_a_mounted_file(engine, tmp_path):
    (tmp_path / "server.properties").write_text("node.id=4\nlisteners=PLAINTEXT://:9092\nnum.partitions=2\n")
    node = engine.run(
        command=["--override", "advertised.listeners=PLAINTEXT://localhost:19092"],
        env={"KAFKA_NUM_PARTITIONS": "5", "KAFKA_CREATE_TOPICS": "audit:3:1:compact"},
        mounts={"/mnt/shared/config/server.properties": tmp_path / "server.properties"},
        user=(1_000_680_000, 0),
    )
    engine.publish(19092, "kafka", 9092)
    node.wait_for_log()
    found = produce(engine, 19092, b"a")
    assert list(found.brokers) == [4]
    assert {name: len(each.partitions) for name, each in found.topics.items()} == {"orders": 5, "audit": 3}


def test_kafkas_own_commands_format_and_start_it(engine):
    script = """printf 'listeners=PLAINTEXT://:9092\\nlog.dirs=/tmp/kafka-logs\\n' > /tmp/server.properties
    /opt/kafka/bin/kafka-storage.sh format --standalone -t any -c /tmp/server.properties
    exec /opt/kafka/bin/kafka-server-start.sh /tmp/server.properties --override node.id=3"""
    node = engine.run(command=["sh", "-ec", script], read_only=False).wait_for_log("[KafkaServer id=3] started")
    assert node.execute("test", "-f", "/tmp/kafka-logs/meta.properties").returncode == 0
    assert node.stop() == 0


@pytest.mark.parametrize(("token", "status"), [("", 404), ("sixteen-characters-or-more", 401)])
@pytest.mark.long
def test_the_console_opens_only_with_a_token(engine, token, status):
    engine.publish(9644, "kafka", 9644)
    engine.run(env={"KAFKA_HTTP_LISTENER": "HTTP://:9644", "KAFKA_HTTP_AUTH_TOKEN": token}).wait_for_log()
    with engine.host.entered():
        assert get("/metrics", token) == 200
        assert get("/api/v1/topics", "") == status
        assert get("/api/v1/topics", token) == (200 if token else 404)


@pytest.mark.long
def test_a_variable_turns_on_the_schema_registry_with_a_read_only_root(engine):
    engine.publish(8081, "kafka", 8081)
    node = engine.run(env={"KAFKA_SCHEMA_REGISTRY_LISTENER": "HTTP://:8081"}).wait_for_log()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    schemas = {"AVRO": '"string"', "JSON": '{"type":"string"}', "PROTOBUF": 'syntax = "proto3"; message Order {}'}
    with engine.host.entered():
        for number, (kind, text) in enumerate(schemas.items(), 1):
            body, headers = json.dumps({"schemaType": kind, "schema": text}), {"Content-Type": "application/json"}
            request = urllib.request.Request(f"http://127.0.0.1:8081/subjects/{kind}/versions", body.encode(), headers)
            with opener.open(request) as response:
                assert json.load(response)["id"] == number
    assert node.stop() == 0


def get(path, token):
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(urllib.request.Request(f"http://127.0.0.1:9644{path}", headers=headers)) as response:
            return response.status
    except urllib.error.HTTPError as error:
        with error:
            return error.code


@pytest.mark.long
def test_a_security_variable_that_cannot_be_applied_ends_it_with_one_line(engine):
    node = engine.run(env={"KAFKA_AUTHORIZER_CLASS_NAME": "com.example.Authorizer"})
    assert node.wait() == 78
    [line] = node.log.splitlines()
    assert "KAFKA_AUTHORIZER_CLASS_NAME" in line


def test_a_volume_of_another_user_ends_it_with_one_line(engine, tmp_path):
    (tmp_path / "foreign").mkdir(mode=0o755)
    node = engine.run(mounts={"/var/lib/kafka/data": tmp_path / "foreign"})
    assert node.wait() != 0
    assert "/var/lib/kafka/data" in node.log.splitlines()[-1]
    assert "Permission denied" in node.log.splitlines()[-1]


def test_a_missing_command_has_the_exit_code_of_a_shell(engine):
    assert engine.run(command=["no-such-command"]).wait() == 127


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_stops_it_even_while_the_interpreter_starts(engine, number):
    node = engine.run()
    pid = node.pid
    wait_until(
        lambda: "python" in Path(f"/proc/{pid}/exe").readlink().name,
        lambda: node.log,
        timeout_s=PATIENCE_S,
        poll_s=0.0005,
    )
    os.kill(pid, number)
    assert node.wait() == 0
    assert "Traceback" not in node.log
