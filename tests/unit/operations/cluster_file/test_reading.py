"""A cluster file is read as it was written, or each of its mistakes gets a line."""

from __future__ import annotations

import re

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.cli.main import main
from raftkafka.model.api.quotas import QuotaEntityPart
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType, PatternType, ScramMechanism
from raftkafka.operations.cluster_file import nodes
from raftkafka.operations.cluster_file.contents import Contents, Group, MistakesError, Quota, Topic, User
from raftkafka.operations.cluster_file.reading import read
from raftkafka.operations.cluster_file.writing import write
from tests.support.example_counts import examples
from tests.support.paths import ROOT

PAGE = (ROOT / "docs/operations/cluster-file.md").read_text(encoding="utf-8")
SAMPLE = re.search(r"```\w*\n(topics:.*?)```", PAGE, re.DOTALL)[1]
ODD_NAMES = ("no", "1.10", "007", "null", "08", "1e3", "0x1F", "y", "On", "2001-01-01", "1_000", ".inf")


@pytest.fixture(params=["libyaml", "python"])
def either_parser(request, monkeypatch):
    if request.param == "python":
        monkeypatch.setattr(nodes, "_LOADER", yaml.BaseLoader)


def mistakes(text: str | bytes) -> list[tuple[int, str]]:
    with pytest.raises(MistakesError) as caught:
        read(text.encode() if isinstance(text, str) else text)
    return caught.value.mistakes


def named(name: str, topic: str = "t") -> Contents:
    return Contents(
        topics={topic: Topic(partitions=1, replication_factor=3, configs={"cleanup.policy": ""})},
        groups={name: Group(configs={"errors.deadletterqueue.topic.name": topic})},
        users={name: User(mechanisms={ScramMechanism.SHA_512: 8192})},
        acls={
            AclBinding(
                resource_type=kind,
                resource_name=prefix + name,
                pattern_type=pattern,
                principal=f"User:{name}",
                host=name,
                operation=AclOperation.READ,
            ): 0
            for kind, prefix in ((AclResourceType.GROUP, ""), (AclResourceType.TOPIC, "_schemas:"))
            for pattern in (PatternType.LITERAL, PatternType.PREFIXED)
        },
        quotas={(QuotaEntityPart(entity_type="user", entity_name=name),): Quota(values={"request_percentage": 1e-7})},
    )


def assert_round_trip(contents: Contents) -> None:
    again = read(write(contents).encode())
    assert (again.topics, again.groups, again.users) == (contents.topics, contents.groups, contents.users)
    assert (set(again.acls), again.quotas) == (set(contents.acls), contents.quotas)


def test_the_sample_of_the_manual():
    contents = read(SAMPLE.encode())
    assert contents.topics == {
        "orders": Topic(partitions=6, replication_factor=3, configs={"retention.ms": "604800000"})
    }
    assert contents.users == {"billing": User(mechanisms={}, password_env="BILLING_PASSWORD")}
    assert list(contents.acls)[2] == AclBinding(
        resource_type=AclResourceType.TOPIC,
        resource_name="audit-",
        pattern_type=PatternType.PREFIXED,
        principal="User:*",
        host="192.0.2.0/24",
        operation=AclOperation.WRITE,
        permission_type=AclPermission.DENY,
    )
    assert contents.quotas[(QuotaEntityPart(entity_type="client-id"),)].values == {"request_percentage": 50}


@pytest.mark.parametrize("name", ODD_NAMES)
def test_a_name_stays_text_in_both_directions(name):
    assert list(read(f"topics:\n  {name}: {{}}\nversion: 1".encode()).topics) == [name]
    assert f'  "{name}":' in write(named(name, name))
    assert_round_trip(named(name, name))


@pytest.mark.long
@pytest.mark.parametrize(
    "name", ["*", "-", "~", "<<", "a: b #c", "a:", " a ", "a\nb", "\x85\u2028\ufeff", "주문", "x" * 200]
)
def test_other_yaml_readers_get_the_same_name(name, either_parser):
    assert list(yaml.safe_load(write(named(name)))["users"]) == [name]
    assert_round_trip(named(name))


@pytest.mark.long
@settings(max_examples=examples(300), deadline=None)
@given(st.text(min_size=1, max_size=20) | st.text("ay0.:,-*_ \n", min_size=1, max_size=6))
def test_any_name_survives(name):
    assert_round_trip(named(name))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("end", ["\r\n", "\r"])
def test_encodings_and_line_ends_give_the_same_contents_and_lines(encoding, end):
    assert read(SAMPLE.replace("\n", end).encode(encoding)) == read(SAMPLE.encode())


@pytest.mark.parametrize("word", ["DESCRIBE_CONFIGS", "DescribeConfigs", "Describe-Configs"])
def test_operations_have_any_letter_case(word):
    (acl,) = read(f"version: 1\nacls: [{{principal: 'User:a', allow: {word}, cluster: true}}]".encode()).acls
    assert (acl.operation, acl.resource_name) == (AclOperation.DESCRIBE_CONFIGS, "kafka-cluster")


@pytest.mark.long
def test_no_beginning_of_an_export_is_accepted():
    whole = write(read(SAMPLE.encode())).encode().rstrip()
    assert read(whole).topics
    for size in range(len(whole)):
        assert mistakes(whole[:size])


def test_an_alias_shares_configs():
    text = "version: 1\ntopics:\n  a: {configs: &kept {cleanup.policy: [compact, delete]}}\n  b: {configs: *kept}"
    assert read(text.encode()).topics["b"].configs == {"cleanup.policy": "compact,delete"}


@pytest.mark.parametrize(
    ("old", "new", "line", "words"),
    [
        ("topics:", "topic:", 1, "did you mean topics?"),
        ("  orders:", "  or ders:", 2, "illegal"),
        ("  orders:", "  __consumer_offsets:", 2, "internal topic"),
        ("  orders:", "  a.b:\n  a_b:", 3, "collides with topic a.b in line 2"),
        ("  orders:", "  orders:\n  orders:", 3, "twice, first in line 2"),
        ("partitions: 6", "partitions: 0", 3, "whole number"),
        ("partitions: 6", "partitions:", 3, "has no value"),
        ("partitions: 6", "partitions: !!int 6", 3, "tags"),
        ("partitions: 6", "<<: {partitions: 6}", 3, "merge key"),
        ("partitions: 6", "partitions: " + "[" * 30 + "]" * 30, 3, "too deeply"),
        ("    partitions", "\tpartitions", 3, "indent with spaces"),
        ("retention.ms: 6", "retention.mss: 6", 6, "did you mean retention.ms?"),
        ("604800000", "soon", 6, "expected an integer"),
        ("604800000", "7D", 6, "retention.ms: '7D' is not a duration"),
        ("retention.ms: 604800000", "leader.replication.throttled.replicas: '0:1'", 6, "rk reassign"),
        ("50000", "soon", 10, "consumer.session.timeout.ms"),
        ("password-env: BILLING_PASSWORD", "password: hunter2", 13, "did you mean password-"),
        ("password-env: BILLING_PASSWORD", "password: 'hunter2", 13, "invalid YAML"),
        ("password-env: BILLING_PASSWORD", "mechanisms: {SCRAM-SHA-256: 1}", 13, "from 4096"),
        ("User:billing", "billing", 15, "write User:billing"),
        ("[read, describe]", "[reed]", 16, "did you mean read?"),
        ("[read, describe]", "read, describe", 16, "write [read, describe]"),
        ("[read, describe]", "[]", 15, "at least one operation"),
        ("topic: orders", "topic: *", 17, 'as in "*"'),
        ("topic: orders", "topic: orders\n      more", 17, "continues on the next line"),
        ("topic: orders", "topic: orders\n    group: g", 15, "exactly one of"),
        ("prefixed: true", "prefixed: no", 21, "true or false"),
        ("host: 192.0.2.0/24", "host:", 22, "has no value"),
        ("10000000", "10_000", 25, "must be a number"),
        ("10000000", "10M", 25, "consumer_byte_rate: '10M' is not a size"),
        ("10000000", "1e999", 25, "greater than 0"),
        ("default-client-id: true", "user: billing", 26, "have a quota in line 24"),
        ("default-client-id: true", "default-ip: true", 26, "only connection_creation_rate"),
        ("version: 1", "version: 2", 28, "reads version 1"),
        ("version: 1", "version: 1\n---\nversion: 1", 29, "second YAML document"),
        ("version: 1", "version: \x1b", 28, "control character"),
    ],
    ids=lambda value: str(value)[:30],
)
def test_a_mistake_gets_its_line(old, new, line, words, either_parser):
    ((found, text),) = mistakes(SAMPLE.replace(old, new, 1))
    assert (found, words in text, "hunter2" in text) == (line, True, False), text


def test_durations_and_sizes_mean_the_same_as_their_numbers():
    with_units = SAMPLE.replace("604800000", "7d").replace("50000", "50s").replace("10000000", "10MB")
    assert with_units != SAMPLE
    assert read(with_units.encode()) == read(SAMPLE.encode())


@pytest.mark.parametrize(
    ("content", "words"),
    [
        (b"", "is empty"),
        (b"# nothing\n", "is empty"),
        (b"a text", "no cluster file"),
        (b"{}", "may be cut off"),
        (b"version: 1\ntopics:\n", "write {} for none"),
        (b"version: 1\ngroups:\n  caf\xe9: {}", "not in UTF-8"),
        (b"\0\0\0\0", "no text file"),
    ],
)
def test_a_file_without_contents_is_refused(content, words):
    assert any(words in text for _, text in mistakes(content))


@pytest.mark.parametrize(
    ("text", "line"), [("version:\xa01\ntopics: {}\n", 1), ("version: 1\ntopics:\n\xa0 t:\n    a: 1\n  u: {}\n", 3)]
)
def test_a_no_break_space_that_breaks_the_syntax_is_named(text, line):
    assert (line, "this line has a no-break space: type a plain space") in mistakes(text)


def test_the_command_prints_all_mistakes_before_it_connects(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("raftkafka.cli.current_admin.with_current_admin", pytest.fail)
    file = tmp_path / "c.yaml"
    file.write_text(SAMPLE.replace("604800000", "week").replace("write", "wrote"), encoding="utf-8")
    assert main(["apply", str(file)]) == 1
    printed = capsys.readouterr()
    assert [line.split()[1] for line in printed.err.splitlines()] == [f"{file}:6:", f"{file}:19:", "nothing"]
    assert not printed.out
