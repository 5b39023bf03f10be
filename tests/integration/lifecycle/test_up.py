"""`rk up`: a cluster that survives the death of a node, and grows."""

from __future__ import annotations

import base64
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
from urllib.parse import urljoin
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from tests.support.command_lines.up import PORT, SERVERS, Up
from tests.support.page_blocks import blocks
from tests.support.paths import ROOT
from tests.support.rk import command, rk, script
from tests.support.waiting import PATIENCE_S, wait_until


@pytest.mark.core
def test_the_quick_start_of_the_readme(tmp_path):
    (script,) = [each.text for each in blocks(ROOT / "README.md") if "rk topic describe" in each.text]
    program = re.search(r"<<'END'\n(.*)\nEND", script, re.DOTALL)[1].replace("localhost:9092", f"localhost:{PORT}")
    with Up(tmp_path) as up:
        up.hears(f"console: http://127.0.0.1:{PORT + 50}/\n")
        assert subprocess.check_output([sys.executable, "-c", program], text=True) == "two books\n"
        assert "orders" in rk("topic", "describe", "orders", servers=SERVERS).stdout
        page = _get("/")
        assert "<title>" in page
        assert _get(urljoin("/", re.search(r'<script[^>]* src="([^"]+)"', page)[1]))
        assert '"orders"' in _get("/api/v1/topics")


@pytest.mark.core
def test_the_job_of_the_readme(tmp_path):
    (script,) = [each.text for each in blocks(ROOT / "README.md") if "rk worker mail" in each.text]
    module, enqueue = re.search(r"<<'END'\n(.*)\nEND\npython -c '([^']+)'", script, re.DOTALL).groups()
    (tmp_path / "mail.py").write_text(module, encoding="utf-8")
    environment = {**os.environ, "RK_BOOTSTRAP_SERVER": SERVERS, "PYTHONUNBUFFERED": "1"}
    with Up(tmp_path):
        subprocess.run([sys.executable, "-c", enqueue], cwd=tmp_path, env=environment, check=True)
        with subprocess.Popen(
            command("worker", "mail"), cwd=tmp_path, env=environment, stdout=subprocess.PIPE
        ) as worker:
            try:
                assert worker.stdout.readline() == b"Welcome, Ada!\n"
            finally:
                worker.terminate()
        assert worker.returncode == 0


def _get(path: str, **headers: str) -> str:
    request = Request(f"http://127.0.0.1:{PORT + 50}{path}", headers=headers)
    with build_opener(ProxyHandler({})).open(request, timeout=PATIENCE_S) as response:
        return response.read().decode()


def test_a_killed_node_is_started_again(tmp_path):
    with Up(tmp_path) as up:
        rk("produce", "orders", servers=SERVERS, stdin=b"one\n")
        before = up.nodes()[1]
        os.kill(before, signal.SIGKILL)
        up.hears("node 1 was killed by SIGKILL; starting it again in 1 s")
        up.hears("node 1 is ready again")
        assert up.nodes()[1] != before
        assert rk("consume", "orders", "--from-beginning", "--until-end", servers=SERVERS).stdout == "one\n"


@pytest.mark.core
@pytest.mark.timeout(400)
def test_a_node_grows_into_a_cluster_with_its_topics(tmp_path):
    with Up(tmp_path):
        rk("topic", "create", "orders", "--partitions", "2", servers=SERVERS)
        rk("produce", "orders", servers=SERVERS, stdin=b"one\ntwo\nthree\n")
    with Up(tmp_path, "--nodes", "3") as up:
        up.hears("the cluster has grown from 1 to 3 nodes; 2 partitions are being copied to the new ones")

        def partitions():
            return json.loads(rk("topic", "describe", "orders", "--json", servers=SERVERS).stdout)["topics"][0][
                "partitions"
            ]

        wait_until(lambda: all(len(each["isr"]) >= 3 for each in partitions()), "all replicas are in sync", poll_s=0.5)
        others = {node: process for node, process in up.nodes().items() if node != 1}
        os.kill(up.nodes()[1], signal.SIGKILL)
        # On a busy machine, node 1 may be away for longer than a command waits for its first connection.
        rk(
            "produce",
            "orders",
            "--timeout-ms",
            f"{PATIENCE_S * 1000:.0f}",
            servers=f"127.0.0.1:{PORT + 1}",
            stdin=b"four\n",
        )
        up.hears("node 1 is ready again")
        assert others.items() <= up.nodes().items()
    # Without --nodes, it starts all existing nodes.
    with Up(tmp_path) as up:
        assert set(up.nodes()) == {1, 2, 3}
        voters = json.loads(rk("cluster", "status", "--json", servers=SERVERS).stdout)["voters"]
        assert [each["node_id"] for each in voters if each["has_vote"]] == [1, 2, 3]
        assert sorted(rk("consume", "orders", "--from-beginning", "--until-end", servers=SERVERS).stdout.split()) == [
            "four",
            "one",
            "three",
            "two",
        ]


@pytest.mark.release
@pytest.mark.timeout(400)
def test_a_secured_cluster_prints_what_its_clients_need(tmp_path, monkeypatch):
    monkeypatch.delenv("RK_COMMAND_CONFIG", raising=False)
    with Up(tmp_path, "--secure") as up:
        up.hears("Python (raftkafka.client, kafka-python):")
        said = up.out.read_text(encoding="utf-8")
        settings = dict(re.findall(r"^  ([a-z.]+)=(.+)$", said, re.MULTILINE))
        assert f":{PORT + 50}/ (log in as admin with the password {settings['sasl.password']})" in said
        login = base64.b64encode(f"admin:{settings['sasl.password']}".encode()).decode()
        assert "topics" in _get("/api/v1/topics", Authorization=f"Basic {login}")
        from confluent_kafka import Consumer, Producer

        producer = Producer(settings)
        producer.produce("orders", "two books")
        assert producer.flush(PATIENCE_S) == 0
        del producer  # it would keep reconnecting after the cluster has stopped
        properties = re.search(r"export RK_COMMAND_CONFIG=(.+)", said)[1]
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
        rk("profile", "create", "local", "--command-config", properties)
        rk("topic", "create", "weekly", "--config", "retention.ms=7d", "--profile", "local")
        assert "604800000" in rk("config", "describe", "--topic", "weekly", env={"RK_PROFILE": "local"}).stdout
        monkeypatch.setenv("RK_COMMAND_CONFIG", properties)
        rk("user", "set", "alice", servers=SERVERS, stdin=b"wonder land\n")
        assert rk(
            "acl",
            "allow",
            "read",
            "--user",
            "alice",
            "--topic",
            "ord",
            "--prefixed",
            "--group",
            "billing",
            servers=SERVERS,
        ).stdout == ("User:alice may read topic ord*\nUser:alice may read group billing*\n")
        own = {**settings, "sasl.username": "alice", "sasl.password": "wonder land"}
        consumer = Consumer({**own, "group.id": "billing", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        assert consumer.poll(PATIENCE_S).value() == b"two books"
        consumer.close()
        listed = rk(
            "--list",
            "--command-config",
            os.environ["RK_COMMAND_CONFIG"],
            servers=SERVERS,
            program=script("kafka-acls.sh"),
        ).stdout
        assert "(principal=User:alice, host=*, operation=READ, permissionType=ALLOW)" in listed
    # Without --secure, the existing cluster stays secure.
    with Up(tmp_path) as up:
        assert rk("consume", "orders", "--from-beginning", "--until-end", servers=SERVERS).stdout == "two books\n"
        monkeypatch.delenv("RK_COMMAND_CONFIG")
        done = rk("topic", "list", "--timeout-ms", "1500", servers=SERVERS, code=None)
        assert (done.returncode, done.stdout) == (1, "")


@pytest.mark.timeout(400)
def test_the_schema_registry_joins_an_existing_cluster_and_grows_with_it(tmp_path):
    from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

    first, registry = PORT + 70, ("--schema-registry", "--schema-registry-port", str(PORT + 70))
    with Up(tmp_path):
        rk("topic", "create", "orders", servers=SERVERS)
    with Up(tmp_path, *registry) as up, SchemaRegistryClient({"url": f"http://127.0.0.1:{first}"}) as client:
        up.hears(f"schema registry: http://127.0.0.1:{first}\n")
        number = client.register_schema("orders-value", Schema('"string"', "AVRO"))
    with Up(tmp_path, *registry[1:], "--nodes", "3") as up:
        urls = [f"http://127.0.0.1:{first + each}" for each in range(3)]
        up.hears(f"schema registry: {','.join(urls)}\n")
        for url in urls:
            with SchemaRegistryClient({"url": url}) as client:
                assert client.get_latest_version("orders-value").schema_id == number


def test_a_secured_cluster_prints_what_a_registry_client_needs(tmp_path):
    from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, SchemaRegistryError

    with Up(tmp_path, "--secure", "--schema-registry-port", str(PORT + 70)) as up:
        up.hears("basic.auth.user.info=")
        said = up.out.read_text(encoding="utf-8").partition("SchemaRegistryClient")[2]
        settings = dict(re.findall(r"^  ([a-z.]+)=(.+)$", said, re.MULTILINE))
        assert settings["url"] == f"https://127.0.0.1:{PORT + 70}"
        with SchemaRegistryClient(settings) as client:
            assert client.register_schema("orders-value", Schema('"string"', "AVRO")) == 1
        del settings["basic.auth.user.info"]
        with SchemaRegistryClient(settings) as client, pytest.raises(SchemaRegistryError, match="401"):
            client.get_subjects()


@pytest.mark.parametrize("offset", [0, 71], ids=["by the node itself", "by another program"])
def test_a_registry_port_in_use_gets_one_line(tmp_path, offset):
    ports = ["--port", str(PORT), "--http-port", str(PORT + 50), "--schema-registry-port", str(PORT + offset)]
    with socket.create_server(("127.0.0.1", PORT + 71)):
        done = rk("up", "--data-dir", tmp_path / "data", *ports, code=None)
    [line] = done.stderr.splitlines()
    assert (done.returncode, (tmp_path / "data").exists()) == (1, False)
    assert f"port {PORT + offset} is in use" in line
    assert "--schema-registry-port" in line


def test_a_registry_without_its_libraries_gets_one_line(tmp_path):
    program = "import runpy, sys; sys.modules['grpc_tools'] = None; runpy.run_module('raftkafka.cli.main', run_name='__main__')"
    ports = ["--port", str(PORT), "--http-port", str(PORT + 50), "--schema-registry-port", str(PORT + 70)]
    done = rk("up", "--data-dir", tmp_path / "data", *ports, code=None, program=(sys.executable, "-c", program))
    [line] = done.stderr.splitlines()
    assert (done.returncode, (tmp_path / "data").exists()) == (1, False)
    assert "raftkafka[registry]" in line


def test_fewer_nodes_than_the_cluster_has_are_refused(tmp_path):
    (tmp_path / "data").mkdir()
    for number in (1, 2, 3):
        (tmp_path / "data" / f"node-{number}.properties").touch()
    done = rk("up", "--data-dir", tmp_path / "data", "--nodes", "2", code=1)
    assert "has a cluster of 3 nodes: start it with --nodes 3, or choose another --data-dir" in done.stderr


def test_an_edited_setting_reaches_the_node(tmp_path):
    with Up(tmp_path):
        pass
    with (tmp_path / "data" / "node-1.properties").open("a", encoding="utf-8") as file:
        file.write("num.partitions=7\n")
    with Up(tmp_path):
        rk("topic", "create", "orders", servers=SERVERS)
        assert (
            len(
                json.loads(rk("topic", "describe", "orders", "--json", servers=SERVERS).stdout)["topics"][0][
                    "partitions"
                ]
            )
            == 7
        )


def test_moved_data_is_found_through_a_link_and_never_replaced_in_silence(tmp_path):
    data, moved = tmp_path / "data", tmp_path / "moved"
    directory, properties = data / "node-1", data / "node-1.properties"

    def refusal():
        [line] = rk("up", "--data-dir", data, "--port", PORT, "--http-port", PORT + 50, code=1).stderr.splitlines()
        return line

    with Up(tmp_path) as up:
        rk("topic", "create", "orders", servers=SERVERS)
        assert "empty" not in up.out.read_text(encoding="utf-8")
    directory.rename(moved)
    generated = properties.read_text(encoding="utf-8")
    properties.write_text(f"{generated}log.dirs={moved}\n", encoding="utf-8")
    assert f"move the node's data to {directory} or link it there" in refusal()

    properties.write_text(generated, encoding="utf-8")
    directory.symlink_to(moved)
    with Up(tmp_path):
        assert "orders" in rk("topic", "list", servers=SERVERS).stdout

    moved.rename(tmp_path / "unmounted")
    assert f"{directory} links to {moved}, which is missing" in refusal()
    assert not moved.exists()
    moved.mkdir()
    assert "add --found-again" in refusal()
    with Up(tmp_path, "--found-again") as up:
        up.hears(f"node 1 starts empty, because {directory} has no data")
        assert "found.again" not in properties.read_text(encoding="utf-8")


def test_an_emptied_node_rejoins_but_three_need_the_order(tmp_path):
    data = tmp_path / "data"
    with Up(tmp_path, "--nodes", "3"):
        rk("topic", "create", "orders", servers=SERVERS)
    shutil.rmtree(data / "node-2")
    with Up(tmp_path):
        assert "orders" in rk("topic", "list", servers=SERVERS).stdout
    for node_id in (1, 2, 3):
        shutil.rmtree(data / f"node-{node_id}")
    refused = rk("up", "--data-dir", data, "--port", PORT, "--http-port", PORT + 50, code=1)
    assert "add --found-again" in refused.stderr
    with Up(tmp_path, "--found-again"):
        assert "orders" not in rk("topic", "list", servers=SERVERS).stdout


@pytest.mark.parametrize("offset", [0, 10], ids=["the same ports", "other ports"])
def test_a_second_start_in_the_same_directory_changes_nothing(tmp_path, offset):
    data = tmp_path / "data"
    ports = ["--port", str(PORT + offset), "--http-port", str(PORT + 50 + offset)]
    with Up(tmp_path):
        before = (data / "node-1.properties").read_bytes()
        done = rk("up", "--data-dir", data, "--nodes", "2", *ports, code=None)
    [line] = done.stderr.splitlines()
    assert (done.returncode, f"node 1 of {data} is already running" in line) == (1, True)
    assert [path.read_bytes() for path in data.glob("node-*.properties")] == [before]


def test_the_object_store_moves_with_the_directory(tmp_path):
    (before := tmp_path / "before").mkdir()
    with Up(before):
        rk("topic", "create", "history", "--config", "remote.storage.enable=true", servers=SERVERS)
        rk("produce", "history", servers=SERVERS, stdin=b"one\n")
        wait_until(lambda: list((before / "data" / "objects").glob("*/owner")), "the cluster claims its objects")
    after = before.rename(tmp_path / "after")
    with Up(after):
        assert f"file://{after}/data/objects" in rk("config", "describe", "--broker", "1", servers=SERVERS).stdout
        assert rk("consume", "history", "--from-beginning", "--until-end", servers=SERVERS).stdout == "one\n"
    assert not before.exists()
    assert "ERROR" not in (after / "data" / "node-1.log").read_text(encoding="utf-8")
