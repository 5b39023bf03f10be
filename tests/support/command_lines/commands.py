"""A command line for every command and script that asks a cluster, and a way to run them in this process.

Those of `rk` are the first examples in its help, so a new command is among them without an edit here.
"""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final
from unittest.mock import patch

from raftkafka.cli.commands import root
from raftkafka.cli.examples import EXAMPLES
from raftkafka.tasks import connection
from raftkafka.tasks.registry import REGISTRY
from tests.support.command_lines.command_tree import commands
from tests.support.rk_in_process import Done, rk_in_process

FILES: Final = {
    "moves.json": '{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1]}]}',
    "offsets.json": '{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 0}]}',
    "order.avsc": '"string"',
    "order.proto": 'syntax = "proto3"; message Order {}',
    "cluster.yaml": "version: 1\ntopics:\n  orders: {}\n",
    "failover.txt": '{"partitions": [{"topic": "orders", "partition": 0, "end_offset": 0, "aborted_transactions": 0}]}',
    "promoted.json": '{"partitions": []}',
    "left-behind.jsonl": '{"topic": "orders", "value": "one"}',
    "tasks.py": "def send_mail(job): ...",
    "signup.py": "from raftkafka.tasks import task\n@task\ndef send_mail(to): ...",
}
"""The files that the examples name."""

SCRIPTS: Final = (
    "kafka-acls.sh --list",
    "kafka-broker-api-versions.sh",
    "kafka-cluster.sh cluster-id",
    "kafka-configs.sh --describe --entity-type brokers",
    "kafka-configs.sh --describe --entity-type groups",
    "kafka-console-consumer.sh --topic orders --from-beginning --timeout-ms 50",
    "kafka-console-consumer.sh --include ord.* --timeout-ms 50",
    "kafka-console-consumer.sh --topic orders --group other --timeout-ms 50",
    "kafka-console-producer.sh --topic orders",
    "kafka-console-share-consumer.sh --topic orders --timeout-ms 50",
    "kafka-consumer-groups.sh --list",
    "kafka-consumer-groups.sh --describe --all-groups",
    "kafka-consumer-groups.sh --describe --group billing",
    "kafka-consumer-groups.sh --delete --all-groups",
    "kafka-consumer-perf-test.sh --topic orders --num-records 1000 --timeout 50",
    "kafka-delete-records.sh --offset-json-file offsets.json",
    "kafka-features.sh describe",
    "kafka-get-offsets.sh --topic orders",
    "kafka-groups.sh --list",
    "kafka-leader-election.sh --election-type preferred --all-topic-partitions",
    "kafka-log-dirs.sh --describe",
    "kafka-metadata-quorum.sh describe --status",
    "kafka-preferred-replica-election.sh",
    "kafka-producer-perf-test.sh --topic orders --num-records 1 --record-size 1 --throughput -1",
    "kafka-reassign-partitions.sh --list",
    "kafka-share-groups.sh --list",
    "kafka-share-groups.sh --describe --all-groups",
    "kafka-topics.sh --list",
    "kafka-transactions.sh list",
    "kafka-transactions.sh find-hanging --topic orders",
)
WITHOUT_A_CLUSTER: Final = re.compile(r"zookeeper-.*|kafka-(dump-log|run-class|server-.*|storage)\.sh")
_SUBCOMMAND_FIRST: Final = ("kafka-cluster.sh",)
_CONFIG_OPTIONS: Final = {"kafka-preferred-replica-election.sh": "--admin.config"}


def _examples() -> Iterator[str]:
    for path, command in commands(root):
        if any(each.name == "bootstrap_server" for each in command.params):
            example = EXAMPLES[" ".join(("rk", *path))][0]
            line = re.sub(r" --bootstrap-server \S+| [>|] .*", "", example[example.index("rk ") :])
            yield f"{line} --yes" if path == ("schema", "delete-all") else line


RK: Final = tuple(_examples())


def run(line: str, servers: str, timeout_ms: int, properties: str = "") -> Done:
    """Run in the current directory, which gets the files. Every address in the line becomes `servers`."""
    program, *words = shlex.split(re.sub(r"[\w.]+:909\d", servers, line))
    if program != "rk":
        keys = ("max.block.ms", "delivery.timeout.ms") if "producer" in program else ("default.api.timeout.ms",)
        properties += "".join(f"\n{key}={timeout_ms}" for key in keys)
    for name, text in {**FILES, "client.properties": properties, "kafka.properties": properties}.items():
        Path(name).write_text(text)
    options = ["--bootstrap-server", servers, _CONFIG_OPTIONS.get(program, "--command-config"), "client.properties"]
    if program == "rk":
        words += [*options, "--timeout-ms", str(timeout_ms)]
    else:
        words = [*words, *options] if program in _SUBCOMMAND_FIRST else [*options, *words]
    sys.modules.pop("signup", None)  # as in a new process, the import defines the task
    with (
        _a_line_on_stdin(),
        patch.dict(REGISTRY._entries, clear=True),
        patch.dict(os.environ),
        patch.dict(connection._of_worker),
    ):
        return rk_in_process(*words, program=program)


@contextmanager
def _a_line_on_stdin() -> Iterator[None]:
    """The producers read the descriptor itself."""
    Path("stdin").write_text("a line\n")
    before = os.dup(0)
    try:
        with open("stdin", encoding="utf-8") as file, patch.object(sys, "stdin", file):
            os.dup2(file.fileno(), 0)
            yield
    finally:
        os.dup2(before, 0)
        os.close(before)
