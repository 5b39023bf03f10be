"""`rk link check` against one broker of Apache Kafka: what it reports, and that the link then behaves as reported."""

from __future__ import annotations

import pytest

from tests.support.apache_kafka import VERSION
from tests.support.apache_kafka.link_sources import (
    LEAST_RIGHTS,
    MISSING,
    USERS,
    kafka_configs,
    login,
)
from tests.support.links.comparison import assert_same_records, caught_up
from tests.support.links.observer import wait_despite_errors
from tests.support.links.workload import Member, workload

pytestmark = [pytest.mark.skipif(MISSING is not None, reason=str(MISSING)), pytest.mark.timeout(600)]

only_recent = pytest.mark.parametrize("kafka", ["kafka44"], indirect=True)
only_old = pytest.mark.parametrize("kafka", ["kafka24"], indirect=True)


def findings(rk, kafka, topics, user="root", *options):
    """The messages by their kind."""
    found = {}
    for finding in rk.json("check", *login(kafka, user), "--topics", topics, *options)["findings"]:
        found[finding["kind"]] = f"{found.get(finding['kind'], '')}{finding['message']}\n"
    return found


def test_each_of_the_least_rights_is_needed_and_named(kafka, source, here, rk):
    source.create("guarded")
    source.write("guarded", "abc")
    source.commit("readers", "guarded", 1)
    needed = [
        each for each in LEAST_RIGHTS if (each.operation.name, each.restype.name) != ("DESCRIBE_CONFIGS", "GROUP")
    ]
    if kafka.version == VERSION:  # it has a kind of group that has configs
        needed = LEAST_RIGHTS
        member = Member(source, "modern", ["guarded"], "consumer")
        with workload() as load:
            load.start(member)
            wait_despite_errors(lambda: source.committed("modern"), "the group has committed")
    source.grant(*needed)
    usual = findings(rk, kafka, "guarded")
    assert findings(rk, kafka, "guarded", "link") == usual
    for missing in needed:
        source.revoke(missing)
        reported = [text for kind, text in findings(rk, kafka, "guarded", "link").items() if text != usual.get(kind)]
        source.grant(missing)
        operation = missing.operation.name.title().replace("_", "")
        assert operation in "".join(reported), (missing, reported)
    assert here.topics() == {}

    rk("create", "least", *login(kafka, "link"), "--topics", "guarded")
    rk("promote", "least")
    assert_same_records(source, here, ["guarded"])
    assert here.committed("readers") == source.committed("readers")
    assert here.acls() == source.acls()


@only_recent
def test_scram_users_are_listed(kafka, rk):
    found = findings(rk, kafka, "none")
    assert all(user in found["users"] for user in USERS)
    assert "quotas" not in found


@only_old
def test_kafka_24_cannot_list_its_quotas_and_users(kafka, rk):
    assert {"quotas", "users"} <= set(findings(rk, kafka, "none"))
    assert "quotas" not in findings(rk, kafka, "none", "root", "--no-quotas")


@only_recent
def test_a_config_that_we_lack_is_reported_and_left_behind(kafka, source, here, rk):
    source.create("ordinary", retention_ms=3_600_000)
    source.create("unusual", retention_ms=3_600_000, max_decompressed_message_bytes=5_000_000)
    source.write("unusual", "abc")
    assert "config" not in findings(rk, kafka, "ordinary")
    reported = findings(rk, kafka, "unusual")["config"]
    assert "unusual" in reported
    assert "max.decompressed.message.bytes" in reported

    rk("create", "configs", *login(kafka, "root"), "--topics", "unusual")
    rk("promote", "configs")
    assert_same_records(source, here, ["unusual"])
    assert here.configs("unusual")["retention.ms"].value == "3600000"


@only_old
@pytest.mark.parametrize(
    ("version", "times"), [("0.9.0", "CreateTime"), ("0.10.2", "CreateTime"), ("0.10.2", "LogAppendTime")]
)
def test_old_record_formats_are_reported_and_converted(kafka, source, here, rk, version, times):
    """The log starts within a compressed message, and changes to the present format while the link runs."""
    topic = f"old-{version}-{times}"
    source.create(topic, message_format_version=version, message_timestamp_type=times)
    for codec in ("gzip", "snappy", "lz4", "none"):
        source.write(topic, [f"{number} {codec * 100}" for number in range(3)], compression_type=codec)
    source.delete_records(topic, 1)
    assert topic in findings(rk, kafka, topic)["format"]

    rk("create", "old", *login(kafka, "root"), "--topics", topic)
    caught_up(source, here, [topic])
    # After a pause, the link must recognize its converted batch in the source's log.
    rk("pause", "old")
    source.configure(topic, "message.format.version", "2.4")
    wait_despite_errors(
        lambda: source.configs(topic)["message.format.version"].value.startswith("2.4"), "the format is changed"
    )
    source.write(topic, "abc")
    rk("resume", "old")
    rk("promote", "old")
    assert here.starts([topic]) == {(topic, 0): 1}
    [copied], [original] = here.read([topic]).values(), source.read([topic]).values()
    assert [each.offset for each in copied] == list(range(1, 15))
    if version == "0.9.0":  # this format has no timestamps
        copied[:11], original[:11] = (
            [each._replace(timestamp=None) for each in log[:11]] for log in (copied, original)
        )
    assert copied == original
    assert here.write(topic, ["new"]) == [15]


def test_the_defaults_of_kafka_are_no_obstacle(kafka, source, here, rk):
    """Kafka 2.4 takes any timestamp, and Kafka 4 none that is more than an hour ahead."""
    source.create("due")
    source.write("due", "abc")
    assert set(findings(rk, kafka, "due")) <= {"users", "quotas"}
    rk("create", "due", *login(kafka, "root"), "--topics", "due")
    rk("promote", "due")
    limit = 3_600_000 if kafka.version == VERSION else 2**63 - 1
    assert here.configs("due")["message.timestamp.after.max.ms"].value == str(limit)


@pytest.mark.nightly
@only_recent
def test_a_higher_limit_of_the_brokers_is_named(kafka, rk):
    brokers = "--alter --entity-type brokers --entity-default"
    kafka_configs(kafka.bootstrap, f"{brokers} --add-config message.max.bytes=5000000")
    try:
        wait_despite_errors(
            lambda: "message.max.bytes is 5000000" in findings(rk, kafka, "none").get("limits", ""), "it is named"
        )
    finally:
        kafka_configs(kafka.bootstrap, f"{brokers} --delete-config message.max.bytes")
    wait_despite_errors(lambda: "limits" not in findings(rk, kafka, "none"), "the broker has its default again")
