"""Runs the integration tests of confluent-kafka-python against raftkafka, and those that fail against Apache Kafka.

The package does not include its tests, so the command needs a checkout of them. They run unchanged, with the installed
client. The exit code is 1 if a test fails only on raftkafka.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final
from xml.etree import ElementTree

from tests.clusters import Cluster
from tests.conformance.apache_kafka import MISSING, ApacheKafka
from tests.kafka_clients import PROGRAMS

TESTS: Final = tuple(f"tests/integration/{each}" for each in ("admin", "consumer", "producer", "serialization"))
_SETTINGS: Final = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "num.partitions": "4",
    "min.insync.replicas": "1",
}
_SASL: Final = {
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule "
    'required username="node" password="node" user_node="node" user_sasl_user="sasl_user";',
}
_SASL_IN_KAFKA: Final = {"sasl.mechanism.inter.broker.protocol": "PLAIN", "super.users": "User:node;User:ANONYMOUS"}
_LOGIN: Final = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.username": "sasl_user",
    "sasl.password": "sasl_user",
}
_Start = Callable[[Path, bool], contextlib.AbstractContextManager[str]]


@contextlib.contextmanager
def _raftkafka(directory: Path, has_sasl: bool) -> Iterator[str]:
    with contextlib.closing(Cluster(directory, 1 if has_sasl else 3, _SETTINGS)) as cluster:
        if has_sasl:
            cluster.configure(1, {**_SASL, "listeners": f"SASL_PLAINTEXT://{cluster.bootstrap}"})
        cluster.start()
        asyncio.run(cluster.ready())
        yield cluster.bootstrap


@contextlib.contextmanager
def _apache_kafka(directory: Path, has_sasl: bool) -> Iterator[str]:
    more = _SETTINGS | (_SASL | _SASL_IN_KAFKA if has_sasl else {})
    kafka = ApacheKafka(directory, protocol="SASL_PLAINTEXT" if has_sasl else "PLAINTEXT", more=more)
    with kafka.running():
        yield kafka.bootstrap


def _outcomes(start: _Start, checkout: Path, protocol: str, tests: Sequence[str]) -> dict[str, str]:
    """`passed`, `skipped` or `failed` for each test, by its pytest id."""
    with (
        tempfile.TemporaryDirectory() as name,
        start(Path(name, "plain"), False) as plain,
        start(Path(name, "sasl"), True) as sasl,
    ):
        clusters = {"none": {"bootstrap.servers": plain}, "PLAIN": {"bootstrap.servers": sasl, **_LOGIN}}
        environment = {
            "PYTHONPATH": str(PROGRAMS),
            "SUITE_CLUSTERS": json.dumps(clusters),
            "TEST_CONSUMER_GROUP_PROTOCOL": protocol,
            # With this variable, the suite would use other brokers.
            "BROKERS": "",
        }
        report = Path(name, "report.xml")
        options = ("-p", "running_clusters", "-p", "no:randomly", "--timeout=180", "--tb=short", "--disable-warnings")
        command = [sys.executable, "-m", "pytest", *options, f"--junit-xml={report}", "-ojunit_family=xunit1", *tests]
        code = subprocess.run(command, cwd=checkout, env=os.environ | environment, check=False).returncode
        if code not in (0, 1):
            sys.exit(f"pytest could not run the tests: exit code {code}")
        cases = ElementTree.parse(report).iter("testcase")
        return {f"{case.get('file')}::{case.get('name')}": _outcome({each.tag for each in case}) for case in cases}


def _outcome(tags: set[str]) -> str:
    return "failed" if tags & {"failure", "error"} else "skipped" if "skipped" in tags else "passed"


def _summary(outcomes: Mapping[str, str]) -> str:
    return ", ".join(f"{count} {outcome}" for outcome, count in Counter(outcomes.values()).most_common())


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.conformance.confluent_suite", description=__doc__)
    parser.add_argument("checkout", type=Path, help="a directory with the repository of confluent-kafka-python")
    parser.add_argument("tests", nargs="*", default=TESTS, help="paths or pytest ids in the checkout")
    parser.add_argument("--protocol", choices=("classic", "consumer"), default="consumer", help="default: consumer")
    arguments = parser.parse_intermixed_args()
    if not (arguments.checkout / "tests" / "integration").is_dir():
        parser.error(f"{arguments.checkout} has no directory tests/integration")
    ours = _outcomes(_raftkafka, arguments.checkout, arguments.protocol, arguments.tests)
    print("raftkafka:", _summary(ours), flush=True)
    if not (failed := [test for test, outcome in ours.items() if outcome == "failed"]):
        return 0
    if MISSING is not None:
        sys.exit(f"the comparison {MISSING}")
    theirs = _outcomes(_apache_kafka, arguments.checkout, arguments.protocol, failed)
    print(f"raftkafka: {_summary(ours)}; the failed tests on Apache Kafka: {_summary(theirs)}")
    only_here = [test for test in failed if theirs[test] != "failed"]
    for test in only_here:
        print("fails only on raftkafka:", test)
    return 1 if only_here else 0


if __name__ == "__main__":
    sys.exit(main())
