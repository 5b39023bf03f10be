"""Projects that call gevent's `patch_all()` at different moments. Each runs in a new process."""

import subprocess
import sys
from pathlib import Path

import pytest

pytest_plugins = ["pytester"]

PATCH = "from gevent import monkey; monkey.patch_all()\n"
IMPORT = "from raftkafka.testing import BlockingCluster, KafkaContainer\n"
TESTS = Path(__file__).with_name("under_gevent.py")
HANG_S = 300
STRICT = ("-W", "error", "-p", "no:anyio")
"""The plugin of anyio imports ssl before conftest.py runs, and gevent warns of that."""


def run(pytester, *options, launcher=("-m", "pytest")):
    return pytester.run(sys.executable, *launcher, *options, timeout=HANG_S)


def test_patches_in_conftest(pytester):
    pytester.makeconftest(PATCH)
    run(pytester, pytester.makepyfile(TESTS.read_text()), *STRICT).assert_outcomes(passed=9)


@pytest.mark.parametrize(
    ("conftest", "launcher"),
    [
        pytest.param("", ("-m", "gevent.monkey", "--module", "pytest"), id="before pytest"),
        pytest.param(IMPORT + PATCH, ("-m", "pytest"), id="after our import"),
    ],
)
def test_patches_at_other_moments(pytester, conftest, launcher):
    pytester.makeconftest(conftest)
    pytester.makepyfile(TESTS.read_text())
    run(pytester, "-k", "takes_records", launcher=launcher).assert_outcomes(passed=2)


def test_blocking_producers_share_the_thread_with_other_event_loops(pytester):
    pytester.makeconftest(PATCH)
    pytester.makepyfile("""
        import asyncio
        from raftkafka.client import BlockingProducer
        def test_two(rk_bootstrap):
            with BlockingProducer(rk_bootstrap) as first, BlockingProducer(rk_bootstrap) as second:
                assert [each.send_and_wait("orders", b"x").offset for each in (first, second)] == [0, 1]
                asyncio.run(asyncio.sleep(0.01))
                assert first.send_and_wait("orders", b"x").offset == 2
    """)
    run(pytester).assert_outcomes(passed=1)


def test_a_blocking_producer_keeps_its_loop_when_it_looks_up_a_name_or_waits_in_a_callback(pytester):
    pytester.makeconftest(PATCH)
    pytester.makepyfile("""
        import gevent, gevent.event
        from raftkafka.client import BlockingProducer
        def send(bootstrap, topic):
            with BlockingProducer(bootstrap.replace("127.0.0.1", "localhost")) as producer:
                return producer.send_and_wait(topic, b"x").offset
        def test_names(rk_bootstrap, rk_topic):
            assert {each.get() for each in [gevent.spawn(send, rk_bootstrap, rk_topic) for _ in range(3)]} == {0, 1, 2}
        def test_callback(rk_bootstrap, rk_topic):
            waits, may_end = gevent.event.Event(), gevent.event.Event()
            with BlockingProducer(rk_bootstrap) as producer:
                producer.send(rk_topic, b"x").add_done_callback(lambda _: (waits.set(), may_end.wait()))
                waits.wait()
                try:
                    assert send(rk_bootstrap, rk_topic) == 1
                finally:
                    may_end.set()
    """)
    run(pytester).assert_outcomes(passed=2)


def test_a_blocking_producer_raises_a_loss_in_the_greenlet_that_has_sent_it(pytester):
    pytester.makeconftest("from raftkafka.client import BlockingProducer\n" + PATCH)
    pytester.makepyfile("""
        import gevent
        from raftkafka.client import BlockingProducer, RecordsLostError
        def test_requests(rk_cluster):
            def request(topic):
                producer.send(topic, bytes(500))
                gevent.sleep(0.5 if topic == "tiny" else 0)
                try:
                    producer.flush()
                except RecordsLostError as error:
                    return error.count
            cluster = rk_cluster()
            cluster.create_topic("tiny", configs={"max.message.bytes": "200"})
            with BlockingProducer(cluster.bootstrap) as producer:
                requests = [gevent.spawn(request, each) for each in ("tiny", "orders", "tiny")]
                assert [each.get() for each in requests] == [1, None, 1]
                gevent.spawn(producer.send, "tiny", bytes(500)).join()
                assert gevent.spawn(request, "orders").get() == 1
    """)
    run(pytester, "-W", "ignore").assert_outcomes(passed=1)


def test_patches_while_a_cluster_runs_are_refused(pytester):
    pytester.makepyfile(f"""
        def test_before(rk_bootstrap): pass
        def test_call(rk_cluster):
            cluster = rk_cluster()
            {PATCH.strip()}
            cluster.records("orders")
        def test_address(rk_bootstrap): pass
        def test_new_cluster(rk_cluster): assert rk_cluster().records("orders") == []
    """)
    result = run(pytester)
    result.assert_outcomes(passed=2, failed=1, errors=1)
    result.stdout.fnmatch_lines(["E *ClusterError: *call monkey.patch_all() before the cluster starts*"] * 2)


def test_a_failed_test_shows_the_story(pytester):
    pytester.makeconftest(PATCH + IMPORT)
    pytester.makepyfile("""
        from raftkafka.testing import BlockingCluster
        def test_fails():
            with BlockingCluster() as cluster:
                cluster.hold("orders")
                assert False
    """)
    run(pytester).stdout.fnmatch_lines(["*raftkafka story of*", "*the test holds orders"])


def test_the_plugin_imports_nothing_that_gevent_must_patch_first(pytester):
    pytester.makeconftest("import sys; assert not {'ssl', 'asyncio', 'uvloop'} & set(sys.modules)\n" + PATCH)
    pytester.makepyfile("import ssl\ndef test_tls(): ssl.create_default_context()")
    run(pytester, *STRICT).assert_outcomes(passed=1)
    pytester.makeconftest(PATCH)
    run(pytester).assert_outcomes(passed=1)


@pytest.mark.parametrize("ending", ["pass", "os.kill(os.getpid(), 9)"])
def test_a_cluster_that_is_never_stopped_ends_with_its_program(tmp_path, monkeypatch, ending):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    program = f"{PATCH}{IMPORT}import os; KafkaContainer().start(); print(os.listdir({str(tmp_path)!r}), flush=True)"
    # The cluster's process inherits the pipe, so the output ends only when that process has exited.
    done = subprocess.run(
        [sys.executable, "-c", f"{program}; {ending}"], stdout=subprocess.PIPE, timeout=HANG_S, check=False
    )
    assert b"raftkafka-" in done.stdout
    assert not list(tmp_path.iterdir())
