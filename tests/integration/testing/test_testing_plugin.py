"""The pytest plugin as users run it: pytest in an empty directory, with warnings as errors."""

from __future__ import annotations

import re
import subprocess
import sys
from importlib.metadata import entry_points
from pathlib import Path
from typing import Final

import pytest

from tests.support.page_blocks import blocks

pytest_plugins = ["pytester"]

ROOT: Final = Path(__file__).parents[3]
PAGE: Final = ROOT / "docs" / "guides" / "testing.md"
BLOCKS: Final = [each.text for each in blocks(PAGE) if each.language == "python" and "from signup " not in each.text]
"""tests/integration/share_groups/test_task_worker.py runs the test of the module `signup`."""
IN_CI: Final = 1
"""The number of examples that CI runs."""
PLAIN: Final = ("-p", "no:randomly", "-p", "no:xdist", "-p", "no:cacheprovider", "-W", "error")


def _example(number: int, block: str) -> pytest.ParameterSet:
    name = re.findall(r"def (test_\w+)", block)[0]
    return pytest.param(block, id=name, marks=() if number < IN_CI else pytest.mark.release)


@pytest.fixture
def run(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    pytester.makeini("[pytest]\nasyncio_mode = auto\nasyncio_default_fixture_loop_scope = function\n")

    def run(*options: str, plugins: tuple[str, ...] = PLAIN) -> pytest.RunResult:
        return pytester.runpytest_subprocess(*plugins, *options)

    return run


@pytest.mark.core
def test_the_example_of_the_readme_runs(run, pytester: pytest.Pytester) -> None:
    (example,) = [each.text for each in blocks(ROOT / "README.md") if each.language == "python"]
    pytester.makepyfile(example)
    run().assert_outcomes(passed=1)


def test_it_is_found_by_pytest() -> None:
    (found,) = [each for each in entry_points(group="pytest11") if each.name == "raftkafka"]
    assert found.value == "raftkafka.testing.plugin"


@pytest.mark.parametrize("block", [_example(*each) for each in enumerate(BLOCKS)])
def test_the_examples_of_the_page_run(run, pytester: pytest.Pytester, block: str) -> None:
    pytester.makepyfile(block)
    run().assert_outcomes(passed=len(re.findall(r"^(?:async )?def test_", block, re.MULTILINE)))


@pytest.mark.release
def test_it_serves_kafka_python(run, pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        from kafka import KafkaProducer

        def test_an_order_is_acknowledged(rk_bootstrap, rk_topic):
            producer = KafkaProducer(bootstrap_servers=rk_bootstrap)
            assert producer.send(rk_topic, b"two books").get(30).offset == 0
            producer.close()
        """
    )
    # kafka-python calls deprecated functions when it is imported.
    run("-W", "ignore::DeprecationWarning").assert_outcomes(passed=1)


@pytest.mark.release
def test_it_serves_without_any_other_plugin(run, pytester: pytest.Pytester) -> None:
    pytester.makeini("[pytest]\n")
    pytester.makepyfile(
        """
        import subprocess, sys, threading

        def rk(cluster, *words, text=""):
            command = [sys.executable, "-m", "raftkafka.cli.main", *words, "--bootstrap-server", cluster.bootstrap]
            return subprocess.run(command, input=text, capture_output=True, text=True, check=True, timeout=60).stdout

        def test_clients_in_other_processes(rk_cluster):
            cluster = rk_cluster(nodes=3, topics=["t"])
            rk(cluster, "produce", "t", text="one\\ntwo\\n")
            assert rk(cluster, "consume", "t", "--from-beginning", "--max-messages", "2") == "one\\ntwo\\n"

        def test_clients_in_threads(rk_cluster):
            cluster = rk_cluster(topics=["t"])
            threads = [threading.Thread(target=rk, args=(cluster, "produce", "t"), kwargs={"text": "x\\n"}) for _ in "ab"]
            for each in threads:
                each.start()
            for each in threads:
                each.join()
            assert rk(cluster, "consume", "t", "--from-beginning", "--max-messages", "2") == "x\\nx\\n"

        def test_two_clusters_are_two(rk_cluster):
            one, other = rk_cluster(topics=["t"]), rk_cluster()
            assert "t" in rk(one, "topic", "list")
            assert "t" not in rk(other, "topic", "list")

        def test_nothing_is_left_of_them():
            assert [each.name for each in threading.enumerate()] == ["MainThread"]
        """
    )
    alone = ("-p", "no:asyncio", "-p", "no:timeout", "-p", "no:hypothesispytest", *PLAIN)
    run(plugins=alone).assert_outcomes(passed=4)


@pytest.mark.release
def test_a_failed_test_shows_what_its_processes_said(run, pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        def test_it(rk_cluster):
            cluster = rk_cluster(processes=True)
            assert cluster.bootstrap == "nowhere"
        """
    )
    result = run()
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*raftkafka node 1*", "*this broker is unfenced and may lead*"])


@pytest.mark.release
def test_a_process_that_ends_of_its_own_is_told(run, pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import os, signal, time

        def test_it(rk_cluster):
            cluster = rk_cluster(processes=True)
            # Nobody asked the cluster to do this.
            children = cluster._cluster._nodes._children
            (place,) = cluster._cluster._nodes._places.values()
            os.kill(children.pid(place), signal.SIGKILL)
            deadline = time.monotonic() + 30
            while children.dead() is None and time.monotonic() < deadline:
                time.sleep(0.01)
        """
    )
    result = run()
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["*ClusterError: node 1 ended: *"])


@pytest.mark.release
def test_nothing_of_a_node_is_loaded_before_a_test_asks() -> None:
    """Importing the test clusters does not load pytest either."""
    loaded = "import sys, raftkafka.testing.plugin; print('raftkafka.node.lifecycle' in sys.modules)"
    without = "import sys, raftkafka.testing.cluster, raftkafka.testing.blocking; print('pytest' in sys.modules)"
    for program in (loaded, without):
        done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True, cwd=ROOT)
        assert done.stdout == "False\n"


WRITES: Final = """
import os, pathlib, pytest
from confluent_kafka import Producer
from raftkafka.testing import KafkaContainer

def write(servers, topic):
    producer = Producer({"bootstrap.servers": servers})
    producer.produce(topic, b"a")
    assert producer.flush(30) == 0
"""
PARALLEL: Final = ("-p", "no:randomly", "-p", "no:cacheprovider", "-W", "error")
FRESH: Final = """
@pytest.mark.parametrize("name", ["a/b", "주문", "x" * 300, ""])
def test_its_topic_is_fresh(rk_bootstrap, rk_shared_cluster, rk_topic, name):
    write(rk_bootstrap, rk_topic)
    assert len(rk_shared_cluster.records(rk_topic)) == 1
    pathlib.Path(f"used-{rk_bootstrap}").touch()
"""


@pytest.mark.release
def test_a_failed_test_shows_its_own_story(run, pytester: pytest.Pytester) -> None:
    tests = """
def test_breaks_the_shared_cluster(rk_shared_cluster):
    write(rk_shared_cluster.bootstrap, "earlier")
    rk_shared_cluster.fail("Produce", "INVALID_RECORD", times=None)
    rk_shared_cluster.kill(1)

def test_with_the_fixture(rk_bootstrap):
    write(rk_bootstrap, "orders")
    assert False

def test_with_a_container():
    with KafkaContainer() as kafka:
        write(kafka.get_bootstrap_server(), "invoices")
        assert False
"""
    pytester.makepyfile(WRITES + tests)
    result = run()
    result.assert_outcomes(passed=1, failed=2)
    result.stdout.fnmatch_lines(
        ["*raftkafka story*", "* writes to orders", "*raftkafka story*", "* writes to invoices"]
    )
    result.stdout.no_fnmatch_line("* writes to earlier")


@pytest.mark.release
@pytest.mark.parametrize(("mode", "clusters"), [("worker", 2), ("shared", 1)])
def test_workers_have_a_cluster_each_or_share_one(run, pytester: pytest.Pytester, mode: str, clusters: int) -> None:
    pytester.makepyfile(f"{WRITES}{FRESH}\ndef test_fails(rk_bootstrap):\n    assert write(rk_bootstrap, 'orders')")
    result = run("-n", "2", f"--rk-xdist={mode}", plugins=PARALLEL)
    result.assert_outcomes(passed=4, failed=1)
    result.stdout.fnmatch_lines(["*raftkafka story*", "* writes to orders"])
    assert len(list(pytester.path.glob("used-*"))) == clusters


@pytest.mark.release
def test_two_suites_run_at_once(run, pytester: pytest.Pytester) -> None:
    meet = """
def test_both_are_running(rk_bootstrap):
    while len(list(pathlib.Path().glob("used-*"))) < 2:
        write(rk_bootstrap, "waiting")
"""
    pytester.makepyfile(WRITES + FRESH + meet)
    suites = [subprocess.Popen([sys.executable, "-m", "pytest", "--timeout=60", *PLAIN]) for _ in range(2)]
    assert [each.wait() for each in suites] == [0, 0]


@pytest.mark.release
def test_the_configuration_shapes_the_shared_cluster(run, pytester: pytest.Pytester) -> None:
    pytester.makeconftest("import pytest; pytest.register_assert_rewrite('raftkafka.node')")
    pytester.makepyfile(
        WRITES
        + """
def test_it(rk_shared_cluster, rk_schema_registry_url):
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from raftkafka.node import lifecycle

    write(rk_shared_cluster.bootstrap, "t")
    assert {rk_shared_cluster.leader("t", partition) for partition in range(3)} == {1, 2, 3}
    with SchemaRegistryClient({"url": rk_schema_registry_url}) as registry:
        assert registry.get_subjects() == []
    assert "@pytest_ar" not in vars(lifecycle)
"""
    )
    options = ("-o", "rk_nodes=3", "-o", "rk_properties=num.partitions=3", "-o", "rk_schema_registry=true")
    run(*options, "-W", "ignore::DeprecationWarning").assert_outcomes(passed=1)
