"""The scripts whose command lines Kafka parses with argparse4j: help, version, and wrong usage in one line."""

from __future__ import annotations

import pytest

from raftkafka import __version__
from raftkafka.operations.kafka_scripts import cluster, features, metadata_quorum, storage, transactions
from raftkafka.operations.kafka_scripts.arguments import run_parsed
from raftkafka.operations.kafka_scripts.producer_perf import command as producer_perf

SCRIPTS = {
    module.parser().prog: module
    for module in (storage, features, metadata_quorum, cluster, producer_perf, transactions)
}


PRODUCE = "kafka-producer-perf-test.sh --topic a --num-records 9 --throughput -1"


def run(line: str) -> int:
    """P stands for a command line that only lacks the kind of payload, T for one that lacks a command."""
    line = line.replace("T ", "kafka-transactions.sh --bootstrap-server a:1 ")
    name, *words = line.replace("P ", f"{PRODUCE} ").split() if line != "P" else PRODUCE.split()
    return run_parsed(SCRIPTS[name].parser(), SCRIPTS[name].main, words)


@pytest.mark.parametrize("name", SCRIPTS)
def test_help_and_version(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(f"{name} --help") == 0
    assert capsys.readouterr().out.startswith(f"usage: {name} ")
    assert run(f"{name} --version") == 0
    assert capsys.readouterr().out == f"raftkafka {__version__}\n"


@pytest.mark.long
@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("kafka-storage.sh", "required: COMMAND (see: kafka-storage.sh --help)"),
        ("kafka-storage.sh shred", "invalid choice: 'shred'"),
        ("kafka-storage.sh format -t x", "required: --config/-c (see: kafka-storage.sh format --help)"),
        ("kafka-storage.sh format -c x", "required: --cluster-id/-t"),
        ("kafka-storage.sh format -c x -t x --standalone -N", "not allowed with argument"),
        ("kafka-storage.sh format -c /nowhere/x -t x", "/nowhere/x: cannot be read: No such file or directory"),
        ("kafka-storage.sh format -c x -t x --add-scram y", "create the first user while a node runs"),
        ("kafka-storage.sh version-mapping --release-version 4.0", "Unknown release.version '4.0'"),
        ("kafka-storage.sh feature-dependencies --feature metadata.version", "equals sign not found"),
        ("kafka-storage.sh feature-dependencies --feature metadata.version=x", "unable to parse x as a short"),
        ("kafka-storage.sh feature-dependencies --feature kraft.version=1", "Unknown feature: kraft.version"),
        ("kafka-storage.sh feature-dependencies --feature metadata.version=99", "Unknown metadata.version 99"),
        ("kafka-features.sh describe", "--bootstrap-server must be specified"),
        ("kafka-features.sh --bootstrap-controller a:1 describe", "name a broker with --bootstrap-server"),
        ("kafka-features.sh --bootstrap-server a:1 upgrade", "You must specify at least one feature to upgrade"),
        ("kafka-features.sh --bootstrap-server a:1 upgrade --release-version 4.0", "4.0 is a release of Kafka"),
        ("kafka-features.sh --bootstrap-server a:1 upgrade --feature a=1 --feature a=2", "specified more than once"),
        ("kafka-metadata-quorum.sh --bootstrap-server a:1 describe", "--status --replication is required"),
        ("kafka-metadata-quorum.sh --bootstrap-server a:1 add-controller", "supply the configuration file"),
        (
            "kafka-metadata-quorum.sh --bootstrap-server a:1 remove-controller -i 1 -d x",
            "Failed to parse --controller-directory-id: x",
        ),
        ("kafka-cluster.sh unregister --bootstrap-server a:1 --id 2147483648", "2147483648 is not a node id"),
        ("kafka-transactions.sh list", "required: --bootstrap-server (see: kafka-transactions.sh --help)"),
        ("kafka-transactions.sh --bootstrap-server a:1 abort --topic a", "required: --partition"),
        ("T abort --topic a --partition 0", "--start-offset, or with --producer-id"),
        ("T abort --topic a --partition 0 --producer-id 1", "Missing required argument --producer-epoch"),
        ("T find-hanging", "needs --topic or --broker-id"),
        ("T find-hanging --partition 0", "--partition needs --topic"),
        ("P --record-size 1", "At least one of --bootstrap-server, --command-property"),
        ("P", "one of the arguments --record-size --payload-file --payload-monotonic is required"),
        ("P --record-size 0", "--record-size must be greater than zero."),
        ("P --record-size 1 --num-records 0", "--num-records must be greater than zero."),
        ("P --record-size 1 --warmup-records 9", "--warmup-records must be strictly fewer"),
        ("P --record-size 1 --transaction-duration-ms 0", "must be greater than zero"),
        ("P --record-size 1 --key-distribution range", "--record-key-range and --key-distribution"),
        ("kafka-cluster.sh cluster-id", "--bootstrap-server must be specified"),
    ],
)
def test_wrong_usage_is_one_line(line: str, words: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(line) == 1
    captured = capsys.readouterr()
    assert captured.out == ""
    assert words in captured.err
    assert captured.err.count("\n") == 1
