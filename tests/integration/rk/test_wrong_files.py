"""Every file argument of `rk` and of Kafka's scripts, and every setting that names a file, with large and wrong files."""

import argparse
import gzip
import io
import random
import re
import shlex
import sys
from importlib import import_module
from pathlib import Path

import click
import pytest

from raftkafka.cli.commands import root
from tests.support.rk import RK, rk, script
from tests.support.rk_in_process import ENTRY_POINTS, rk_in_process

PRIVATE = "hunter2"
"""Stands in each wrong file, and must stand in no message."""

TEXT_ARGUMENTS = """
rk apply {file} @
rk export {--scope-of} @
rk broker {properties} --check
rk broker {properties}
rk lint {files}
rk lint {files} --fix
rk topic list {--command-config} @
rk user list {--server-properties}
rk reassign execute {file} @
rk reassign verify {file} @
rk reassign cancel {file} @
rk group reset-offsets g {--from-file} @
rk link create l --from SERVERS {--from-config} @
rk link check l {--from-config} @
rk link alter l {--from-config} @
rk link salvage {report} --promoted SERVERS @
rk link prepare-rollback {report} --to SERVERS @
rk link prepare-rollback promoted.json --to SERVERS {--to-config} @
rk link finish-rollback {file}
rk backup list --from file:///absent {--from-config}
rk backup verify --from file:///absent {--from-config}
rk backup restore --from file:///absent {--from-config} @
rk log adopt {properties} .
rk rebuild show {files}
rk rebuild begin {properties}
rk rebuild follow {properties}
rk rebuild join {properties} --cluster-id 0123456789abcdef0123456789abcdef
rk up --data-dir up {--load}
kafka-topics.sh --list {--command-config} @
kafka-acls.sh --list {--command-config} @
kafka-groups.sh --list {--command-config} @
kafka-get-offsets.sh {--command-config} @
kafka-broker-api-versions.sh {--command-config} @
kafka-log-dirs.sh --describe {--command-config} @
kafka-configs.sh --describe --entity-type topics {--command-config} @
kafka-configs.sh --alter --topic t {--add-config-file} @
kafka-consumer-groups.sh --list {--command-config} @
kafka-consumer-groups.sh --reset-offsets --group g --dry-run {--from-file} @
kafka-share-groups.sh --list {--command-config} @
kafka-share-groups.sh --reset-offsets --group g --dry-run {--from-file} @
kafka-console-producer.sh --topic t {--command-config} @
kafka-console-producer.sh --topic t {--producer.config} @
kafka-console-producer.sh --topic t {--reader-config} @
kafka-console-consumer.sh --topic t {--command-config} @
kafka-console-consumer.sh --topic t {--consumer.config} @
kafka-console-consumer.sh --topic t {--formatter-config} @
kafka-console-share-consumer.sh --topic t {--command-config} @
kafka-console-share-consumer.sh --topic t {--consumer-config} @
kafka-console-share-consumer.sh --topic t {--formatter-config} @
kafka-consumer-perf-test.sh --topic t --num-records 1 {--command-config} @
kafka-consumer-perf-test.sh --topic t --num-records 1 {--consumer.config} @
kafka-producer-perf-test.sh --topic t --num-records 1 --throughput -1 --record-size 1 {--command-config} @
kafka-producer-perf-test.sh --topic t --num-records 1 --throughput -1 --record-size 1 {--producer.config} @
kafka-reassign-partitions.sh --list {--command-config} @
kafka-reassign-partitions.sh --execute {--reassignment-json-file} @
kafka-reassign-partitions.sh --generate --broker-list 1 {--topics-to-move-json-file} @
kafka-preferred-replica-election.sh {--admin.config} @
kafka-preferred-replica-election.sh {--path-to-json-file} @
kafka-leader-election.sh --election-type preferred --all-topic-partitions {--admin.config} @
kafka-leader-election.sh --election-type preferred --all-topic-partitions {--command-config} @
kafka-leader-election.sh --election-type preferred {--path-to-json-file} @
kafka-delete-records.sh --offset-json-file offsets.json {--command-config} @
kafka-delete-records.sh {--offset-json-file} @
kafka-features.sh @ {--command-config} describe
kafka-metadata-quorum.sh @ {--command-config} describe --status
kafka-metadata-quorum.sh @ {--command-config} add-controller
kafka-transactions.sh @ {--command-config} list
kafka-cluster.sh cluster-id {--command-config} @
kafka-cluster.sh cluster-id {--config} @
kafka-storage.sh info {--config}
kafka-storage.sh format --cluster-id c {--config}
kafka-server-start.sh {properties}
kafka-server-start.sh -daemon {properties}
""".strip().splitlines()
"""The wrong file stands in the braces, and @ is the address of a cluster."""

OPAQUE_ARGUMENTS = """
rk schema register s {file} --type avro @
rk schema check s {file} --type avro @
rk user set u {--password-file} @
rk deploy a b c --out out --backup file:///store {--store-secret-file}
rk deploy a b c --out out --install {--archive}
kafka-producer-perf-test.sh --topic t --num-records 1 --throughput -1 {--payload-file} @
""".strip().splitlines()
"""Any text may be right, so only the size counts."""

LOG_ARGUMENTS = ["rk log dump {files}", "kafka-dump-log.sh {--files}"]
SEGMENT_ARGUMENTS = [*LOG_ARGUMENTS, "rk log verify {paths}"]
STREAM_ARGUMENTS = ["rk produce t {--file} @", "rk link resend {file} --topic t @"]

NOT_READ = {
    ("rk consume", "--output"),
    ("rk produce", "--report"),
    ("rk capture", "file"),
    ("rk debug bundle", "archive"),
    ("rk link prepare-rollback", "--out"),  # only by the reader of finish-rollback
    ("rk lint", "--secret-file"),
    ("rk demo", "--directory"),
    ("rk demo", "--log"),  # only its beginning
    ("kafka-configs.sh", "--zk-tls-config-file"),
}
SHARED_OPTIONS = ("--command-config", "--server-properties")
"""All commands of `rk` take these from `cli/options.py`."""

NODE_KEYS = [
    "cluster.secret.file={}",
    "http.auth.token.file={}",
    (
        "config.providers=f\nconfig.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider\n"
        "broker.rack=${{f:{}:rack}}"
    ),
    "listeners=SSL://127.0.0.1:0\nssl.keystore.location={}",
]
CLIENT_KEYS = [
    *(
        f"security.protocol=SSL\n{key}={{}}"
        for key in ("ssl.truststore.location", "ssl.keystore.location", "ssl.ca.location", "ssl.crl.location")
    ),
    "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:{}",
]

USUAL_LINES = r"because of 1 mistake$|^1 files: 1 errors|^Reading payloads from|is deprecated"
"""Summaries, and what Kafka's tools print in every run."""

WRONG = {
    "archive": lambda: gzip.compress(random.randbytes(50_000)),
    "log": lambda: "".join(f"[2026-01-01 00:00:{n}] INFO {PRIVATE} logs in\n" for n in range(5_000)).encode(),
    "key": lambda: f"-----BEGIN PRIVATE KEY-----\n{PRIVATE}+A/b\nQQ==\n-----END PRIVATE KEY-----\n".encode(),
    "nesting": lambda: b"[" * 200_000,
}


def rk_arguments(command, path):
    for each in command.params:
        is_path = isinstance(each.type, click.Path) and each.type.file_okay
        if is_path or re.search("(?<!PRO)FILE|PROPERTIES|PATH", f"{each.metavar} {each.name.upper()}"):
            yield path, each.opts[0]
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from rk_arguments(command.get_command(context, name), f"{path} {name}")


def argparse_options(parser):
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            yield from (option for each in action.choices.values() for option in argparse_options(each))
        elif action.metavar == "FILE":
            yield from (each for each in action.option_strings if each.startswith("--"))


def script_arguments(name):
    module = import_module(ENTRY_POINTS[name].partition(":")[0])
    if hasattr(module, "TOOL"):
        return [(name, f"--{each.name}") for each in module.TOOL.options if re.search("file|path", each.argument or "")]
    return [(name, each) for each in argparse_options(module.parser())] if hasattr(module, "parser") else []


@pytest.mark.core
def test_the_tables_have_every_file_argument():
    rows = [*TEXT_ARGUMENTS, *OPAQUE_ARGUMENTS, *SEGMENT_ARGUMENTS, *STREAM_ARGUMENTS]
    declared = {*rk_arguments(root, "rk"), *(each for name in ENTRY_POINTS for each in script_arguments(name))}
    assert len(declared) > 150
    missing = [
        (command, argument)
        for command, argument in declared - NOT_READ
        if not any(
            row.startswith("rk " if command[:2] == "rk" and argument in SHARED_OPTIONS else f"{command} ")
            and f"{{{argument}}}" in row
            for row in rows
        )
    ]
    assert not missing, "read the file through raftkafka/_input_files.py, and add a row"


@pytest.fixture(autouse=True)
def _directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO()))
    Path("offsets.json").write_text('{"partitions": [{"topic": "t", "partition": 0, "offset": 0}]}')


def large(name="wrong", size=3 << 30):
    with open(name, "wb") as file:
        file.truncate(size)
    return Path(name).absolute()


def words_of(row, file, servers=""):
    row = re.sub(r"\{(--\S+)?\w*\}", lambda found: f"{found[1] or ''} {shlex.quote(str(file))}", row)
    return shlex.split(row.replace("@", "--bootstrap-server SERVERS").replace("SERVERS", servers))


def refusal(row, file, servers=""):
    """All that the command prints. A node sets up the logging of its process, so it gets one of its own."""
    program, *words = words_of(row, file, servers)
    if row in ("rk broker {properties}", "kafka-server-start.sh {properties}"):
        done = rk(*words, program=script(program), code=None, cwd=Path.cwd())
        code, out, err = done.returncode, done.stdout, done.stderr
    else:
        code, out, err = rk_in_process(*words, program=program)
    assert code != 0, out + err
    return out + err


def assert_one_line(said, file):
    [line] = [each for each in said.splitlines() if not re.search(USUAL_LINES, each)]
    assert str(file) in line
    assert len(line) < 600


@pytest.mark.parametrize("row", [*TEXT_ARGUMENTS, *OPAQUE_ARGUMENTS])
def test_a_large_file_and_a_directory_get_one_line(row, shared_single):
    said = refusal(row, file := large(), shared_single.bootstrap)
    assert_one_line(said, file)
    assert re.search(r"larger than [\d,]+ MiB, the limit for|is not a capture", said)
    assert_one_line(refusal(row, Path.cwd(), shared_single.bootstrap), Path.cwd())


@pytest.mark.parametrize("row", TEXT_ARGUMENTS)
def test_a_wrong_file_gets_one_line_without_its_content(row, shared_single):
    for name, content in WRONG.items():
        (file := Path(name).absolute()).write_bytes(content())
        said = refusal(row, file, shared_single.bootstrap)
        assert_one_line(said, file)
        # The message about a row of offsets quotes the beginning of that row.
        assert PRIVATE not in said or "--from-file" in row


@pytest.mark.parametrize("file", ["wrong", "/dev/zero"])
@pytest.mark.parametrize(
    ("row", "keys"),
    [
        *(("rk broker {properties}", each) for each in NODE_KEYS),
        *(("rk topic list {--command-config} --timeout-ms 1000 @", each) for each in CLIENT_KEYS),
    ],
)
def test_a_file_that_a_setting_names_has_a_limit(row, keys, file, shared_single):
    named = large() if file == "wrong" else file
    Path("settings").write_text(keys.format(named))
    said = refusal(row, "settings", shared_single.bootstrap).splitlines()[-1]
    assert_one_line(said, named)
    assert "MiB, the limit for" in said


@pytest.mark.parametrize("row", LOG_ARGUMENTS)
@pytest.mark.parametrize("suffix", [".index", ".timeindex", ".txnindex", ".snapshot"])
def test_the_files_beside_a_segment_have_a_limit(row, suffix):
    file = large(f"0{suffix}")
    assert f"{file}: larger than 1,024 MiB" in refusal(row, file)


@pytest.mark.parametrize("row", SEGMENT_ARGUMENTS)
def test_a_device_is_not_taken_for_an_empty_segment(row):
    Path("0.log").symlink_to("/dev/zero")
    assert "0.log: not a regular file" in refusal(row, "0.log")


@pytest.mark.skipif(sys.platform != "linux", reason="other systems do not enforce this cap")
@pytest.mark.parametrize(
    ("row", "file", "expected"),
    [
        ("rk apply {file} @", "-", "stdin: larger than 128 MiB"),
        ("rk reassign execute {file} @", "-", "stdin: larger than 128 MiB"),
        ("rk schema register s {file} --type avro @", "-", "stdin: larger than 16 MiB"),
        ("rk user set u @", "", "stdin: a line is longer than 1 MiB"),
        ("rk produce t @", "", "stdin: a line is longer than 64 MiB"),
        (STREAM_ARGUMENTS[0], "/dev/zero", "/dev/zero: a line is longer than 64 MiB"),
        ("kafka-console-producer.sh --topic t @", "", "stdin: a line is longer than 64 MiB"),
        ("kafka-acls.sh --remove --topic t @", "", "stdin: a line is longer than 1 MiB"),
        (OPAQUE_ARGUMENTS[-1], "/dev/zero", "/dev/zero: too large for the memory"),
        ("rk log verify {paths}", "0.log", "0.log: its 3,221,225,472 bytes cannot be mapped"),
    ],
)
def test_endless_input_gets_one_line_under_a_cap_on_memory(row, file, expected, shared_single):
    large("0.log")
    servers = shared_single.bootstrap
    rk_in_process("topic", "create", "endless", "--if-not-exists", "--bootstrap-server", servers)
    program, *words = words_of(row.replace(" t ", " endless "), file, servers)
    capped = (
        "sh",
        "-c",
        'ulimit -v 1048576 && exec "$@" </dev/zero',
        "sh",
        *(RK if program == "rk" else script(program)),
    )
    [line] = rk(*words, program=capped, code=1, cwd=Path.cwd()).stderr.splitlines()
    assert expected in line
