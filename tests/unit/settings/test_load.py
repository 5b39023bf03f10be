"""`server.properties` as users write it, and the error messages when it is invalid."""

from __future__ import annotations

import codecs
from operator import attrgetter
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.load import Loaded, UnusableSettingsError, load
from raftkafka.settings.values import FlushPolicy, Listener, Settings, Voter

THREE_VOTERS = "controller.quorum.voters=1@localhost:9093, 2@localhost:9193, 3@localhost:9293 \n"


def read(text: str) -> Loaded:
    return load(text, source="server.properties")


def refusal(text: str) -> str:
    with pytest.raises(ConfigurationError) as caught:
        read(text)
    assert "\n" not in str(caught.value)
    return str(caught.value)


def test_no_file_at_all_is_one_node_on_loopback() -> None:
    loaded = read("")
    assert loaded == Loaded(settings=Settings(), notes=())
    assert loaded.settings.listeners == (Listener(name="PLAINTEXT", host="127.0.0.1", port=9092),)


def test_a_cluster_file() -> None:
    loaded = read(
        THREE_VOTERS
        + "broker.id=2\nlisteners=PLAINTEXT://localhost:9192\nlog.dirs=/a, /b\ncluster.secret.file=/etc/s\n"
        "delete.topic.enable = False\nlog.flush.policy=interval\nbroker.rack=r1\nhttp.listener=none\n"
    )
    settings = loaded.settings
    assert settings.node_id == 2
    assert settings.voters[2] == Voter(node_id=settings.voters[2].node_id, host="localhost", port=9293)
    assert settings.log_dirs == (Path("/a"), Path("/b"))
    assert settings.cluster_secret_file == Path("/etc/s")
    assert settings.delete_topic_enable is False
    assert settings.log.flush_policy is FlushPolicy.INTERVAL
    assert settings.rack == "r1"
    assert settings.http_listener is None
    assert loaded.notes == ()


def test_an_empty_host_is_every_interface() -> None:
    settings = read("listeners=PLAINTEXT://:9092\nallow.insecure.listeners = True ").settings
    assert settings.listeners == (Listener(name="PLAINTEXT", host="", port=9092),)


@pytest.mark.parametrize("value", ["true", "True", " TRUE ", "tRuE\t"])
def test_booleans_in_any_case(value: str) -> None:
    assert read(f"delete.topic.enable = {value}").settings.delete_topic_enable is True


@pytest.mark.parametrize(
    ("text", "retention_ms"),
    [
        ("log.retention.hours=2", 7_200_000),
        ("log.retention.hours=2\nlog.retention.minutes=3", 180_000),
        ("log.retention.ms=4\nlog.retention.hours=2\nlog.retention.minutes=3", 4),
        ("log.retention.minutes=-1", -1),
    ],
)
def test_the_finer_unit_goes_first(text: str, retention_ms: int) -> None:
    loaded = read(text)
    assert loaded.settings.log.retention_ms == retention_ms
    assert len(loaded.notes) == text.count("\n")


def test_the_election_timeout_is_a_range() -> None:
    controller = read("controller.quorum.election.timeout.ms=1000").settings.controller
    assert (controller.election_timeout_min_ms, controller.election_timeout_max_ms) == (1000, 2000)


def test_a_kraft_file_gives_its_controller_listener() -> None:
    settings = read(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\n"
        "listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER\n"
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n"
    ).settings
    assert [str(listener) for listener in settings.listeners] == ["PLAINTEXT://localhost:9092"]
    assert str(settings.controller_listener) == "CONTROLLER://localhost:9093"


def in_kraft(more: str, listeners: str = "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093") -> Loaded:
    return read(
        f"process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\nlisteners={listeners}\n{more}\n"
    )


def test_the_advertised_controller_is_not_told_to_clients() -> None:
    loaded = in_kraft("advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093")
    assert [str(each) for each in loaded.settings.advertised_listeners] == ["PLAINTEXT://localhost:9092"]
    assert any(note.startswith("server.properties:5: advertised.listeners: ") for note in loaded.notes)


def test_brokers_use_the_listener_that_is_named() -> None:
    listeners = "PLAINTEXT://localhost:9092,INTERNAL-1://localhost:9094,CONTROLLER://localhost:9093"
    more = (
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL-1:PLAINTEXT\ninter.broker.listener.name=internal-1"
    )
    loaded = in_kraft(more, listeners)
    assert [each.name for each in loaded.settings.listeners] == ["INTERNAL-1", "PLAINTEXT"]
    assert loaded.notes == ()
    (note,) = in_kraft("inter.broker.listener.name=OTHER").notes
    assert "OTHER is not among the listeners, brokers use PLAINTEXT" in note


def test_bootstrap_servers_may_name_this_node_alone_or_stand_beside_the_voters() -> None:
    key = "controller.quorum.bootstrap.servers"
    (note,) = in_kraft(f"{key}=localhost:9093").notes
    assert note == f"server.properties:5: {key}: names this node alone, which is a cluster of its own"
    (note,) = in_kraft(f"{key}=localhost:9093\ncontroller.quorum.voters=1@localhost:9093").notes
    assert "is ignored: controller.quorum.voters names the voters" in note
    for servers in ("localhost:9094", "localhost:9093,localhost:9193", "kafka-1:9093"):
        with pytest.raises(
            ConfigurationError, match=rf"^server\.properties:5: {key}: .*controller\.quorum\.voters=ID@"
        ):
            in_kraft(f"{key}={servers}")


def test_a_controller_is_a_broker_as_well() -> None:
    text = "process.roles=controller\ncontroller.listener.names=CONTROLLER\n"
    loaded = read(f"{text}listeners=CONTROLLER://localhost:9093,PLAINTEXT://localhost:9092")
    assert any("a controller is a broker as well" in note for note in loaded.notes)
    assert "add one for clients" in refusal(f"{text}listeners=CONTROLLER://localhost:9093")


def test_one_port_may_be_bound_for_ipv4_and_for_ipv6() -> None:
    both = "PLAINTEXT://127.0.0.1:9092,SIX://::1:9092\nlistener.security.protocol.map=SIX:PLAINTEXT,PLAINTEXT:PLAINTEXT"
    assert [each.host for each in read(f"listeners={both}").settings.listeners] == ["127.0.0.1", "::1"]
    assert "a port of its own" in refusal(both.replace("::1", "localhost").join(["listeners=", ""]))


def test_all_errors_are_found_and_none_that_follows_from_another() -> None:
    text = "node.id=one\nlisteners=PLAINTEXT://a b:9092\nadvertised.listeners=LAN://a:1\nprocess.roles=broker\nfoo=1\n\\u12=3\n"
    with pytest.raises(UnusableSettingsError) as caught:
        read(text)
    assert [each.line for each in caught.value.errors] == [1, 2, 5, 6]
    assert str(caught.value).endswith(" (3 more: rk lint server.properties lists them)")


SAVED = "# durée de rétention\r\nbroker.id = 3 \r\nlog.dirs=/a, \\\r\n  /caf\\u00e9\r\n"


@pytest.mark.parametrize(
    "content",
    [
        SAVED.encode(),
        SAVED.encode("utf-8-sig"),
        SAVED.encode("iso-8859-1"),
        SAVED.encode("utf-16"),
        codecs.BOM_UTF16_BE + SAVED.encode("utf-16-be"),
        SAVED.replace("\r\n", "\r").encode(),
    ],
)
def test_a_file_in_any_encoding_of_editors(content: bytes) -> None:
    loaded = load(content, source="server.properties")
    assert (loaded.settings.node_id, loaded.settings.log_dirs) == (3, (Path("/a"), Path("/café")))
    assert loaded.notes == ()


def test_a_value_that_may_be_another_text_gets_a_note() -> None:
    loaded = load("broker.rack=é\n".encode("cp1252"), source="server.properties")
    assert loaded.settings.rack == "é"
    assert loaded.notes[0].startswith("server.properties:1: broker.rack: 'é' is read as ISO 8859-1")


def test_a_stray_byte_changes_no_other_value() -> None:
    loaded = load("broker.rack=région\n".encode() + b"# \xe9\n", source="server.properties")
    assert (loaded.settings.rack, loaded.notes) == ("région", ())


def test_comments_may_mix_encodings() -> None:
    loaded = load("# durée\nlog.dirs=/a\n".encode() + "# 기간\n".encode("cp949"), source="server.properties")
    assert loaded == Loaded(settings=loaded.settings, notes=())
    assert loaded.settings.log_dirs == (Path("/a"),)


@pytest.mark.parametrize("content", [b"\x7fELF\0\1\2\3\0\0", b"\xff\xfea"])
def test_what_is_no_text_is_refused(content: bytes) -> None:
    with pytest.raises(ConfigurationError, match=r"^server\.properties: is "):
        load(content, source="server.properties")


@given(st.binary())
def test_any_bytes_are_loaded_or_refused(content: bytes) -> None:
    try:
        load(content, source="server.properties")
    except ConfigurationError as error:
        assert str(error).startswith("server.properties:")  # noqa: PT017


@pytest.mark.parametrize(
    ("text", "path", "value"),
    [
        ("connections.max.idle.ms=-1", "network.idle_timeout_ms", (1 << 63) - 1),
        ("quota.window.num=1", "quota_window_num", 2),
        ("offset.metadata.max.bytes=65536", "groups.offset_metadata_max_bytes", 32_767),
        ("log.cleaner.dedupe.buffer.size=4294967296", "log.cleaner_dedupe_buffer_bytes", 1 << 32),
        ("log.cleaner.backoff.ms=0", "log.cleaner_backoff_ms", 1),
        ("log.retention.hours=2147483647", "log.retention_ms", 2_147_483_647 * 3_600_000),
        ("broker.rack=", "rack", None),
    ],
)
def test_values_of_kafkas_wider_ranges(text: str, path: str, value: object) -> None:
    assert attrgetter(path)(read(text).settings) == value


def test_zookeeper_keys_are_accepted_and_explained() -> None:
    notes = read("zookeeper.connect=zk001:2181, zk002:2181, zk003:2181/kafka ").notes
    assert len(notes) == 2
    assert all(note.startswith("server.properties:1: ") for note in notes)
    assert "controller.quorum.voters" in notes[0]
    assert "a cluster of its own" in notes[1]


def test_kafka_keys_without_use_are_accepted_with_a_note() -> None:
    notes = read("num.network.threads=3\nsocket.send.buffer.bytes=102400\nssl.keystore.type=JKS\n").notes
    assert [note.split(": ")[0] for note in notes] == [f"server.properties:{line}" for line in (1, 2, 3)]


def test_the_flush_intervals_are_defaults_of_topics_only_if_they_are_set() -> None:
    for text, limits in (
        ("log.flush.interval.ms=1000\nlog.flush.interval.messages=5", (1000, 5)),
        ("", (2**63 - 1,) * 2),
    ):
        log = read(text).settings.log
        assert (log.flush_ms, log.flush_messages) == limits


def test_a_repeated_key_counts_the_last_time() -> None:
    loaded = read("num.partitions=2\n\nnum.partitions=3")
    assert loaded.settings.num_partitions == 3
    assert loaded.notes == ("server.properties:3: 'num.partitions' is also set on line 1; the later value applies",)


def test_an_unknown_key_names_the_nearest() -> None:
    assert refusal("\n" * 11 + "log.retention.hour=2") == (
        "server.properties:12: unknown key 'log.retention.hour'; did you mean 'log.retention.hours'?"
    )
    assert refusal("xyzzy=2") == "server.properties:1: unknown key 'xyzzy'"


@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        ("num.partitions=two", 1, "must be a whole number, not 'two'"),
        ("num.partitions=0", 1, "must be between 1 and"),
        ("num.partitions=99999999999999999999999999", 1, "must be between 1 and"),
        ("num.partitions=1_0", 1, "must be a whole number"),
        ("broker.id=-1", 1, "ids are not generated"),
        ("delete.topic.enable=yes", 1, "must be true or false, not 'yes'"),
        ("log.retention.ms=0", 1, "not 0"),
        ("log.roll.ms=-1", 1, "between"),
        ("log.cleanup.policy=shred", 1, "delete, compact"),
        ("log.cleaner.min.cleanable.ratio=1.5", 1, "from 0 to 1"),
        ("otel.traces.sampler.arg=all", 1, "from 0 to 1"),
        ("otel.traces.exporter=zipkin", 1, "one of none, otlp"),
        ("otel.exporter.otlp.endpoint=collector:4317", 1, "http://host:port"),
        ("log.flush.policy=never", 1, "group, os, interval"),
        ("log.dirs=", 1, "at least one directory"),
        ("log.dirs=/a,/a", 1, "twice"),
        ("listeners=localhost:9092", 1, "not of the form NAME://host:port"),
        ("listeners=PLAINTEXT://localhost:port", 1, "the port must be a whole number"),
        ("listeners=PLAINTEXT://localhost:65536", 1, "the port must be between"),
        ("listeners=PLAINTEXT://a:1:9092", 1, "in brackets"),
        ("listeners=PLAINTEXT://lo calhost:9092", 1, "no host name has"),
        ("broker.id=1\nadvertised.listeners=PLAINTEXT://**192.168.137.101**:9092", 2, "contains '*'"),
        ("listeners=PLAINTEXT://localhost:1,PLAINTEXT://localhost:2", 1, "a name of its own"),
        ("listeners=PLAINTEXT://localhost:1\nadvertised.listeners=OTHER://localhost:1", 2, "not among the listeners"),
        ("listeners=SSL://localhost:9092", 1, "SSL needs a certificate; set ssl.keystore.location"),
        ("listeners=SASL_PLAINTEXT://:9092\nsasl.enabled.mechanisms=PLAIN", 1, "PLAIN sends passwords in clear text"),
        ("listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=GSSAPI", 2, "OAUTHBEARER, not GSSAPI"),
        (
            "listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=OAUTHBEARER",
            2,
            "set sasl.oauthbearer.jwks.endpoint.url",
        ),
        (
            "listeners=SSL://localhost:9092\nssl.keystore.location=k\nssl.client.auth=required",
            3,
            "set ssl.truststore.location",
        ),
        (
            "listeners=SSL://0.0.0.0:9092\nadvertised.listeners=SSL://a:1\nssl.keystore.location=k",
            1,
            "clients do not log in",
        ),
        ("listeners=INSIDE://localhost:9092", 1, "listener.security.protocol.map=INSIDE:PLAINTEXT"),
        ("\nlisteners=PLAINTEXT://:9092", 2, "allow.insecure.listeners=true"),
        ("listeners=PLAINTEXT://10.0.0.1:9092", 1, "allow.insecure.listeners=true"),
        ("http.listener=HTTP://0.0.0.0:9644", 1, "allow.insecure.listeners=true"),
        ("allow.insecure.listeners=true\nlisteners=PLAINTEXT://0.0.0.0:9092", 2, "set advertised.listeners"),
        ("controller.quorum.voters=1@localhost", 1, "not of the form id@host:port"),
        ("controller.quorum.voters=1@:9093", 1, "has no host"),
        (THREE_VOTERS + "broker.id=1", 1, "needs cluster.secret.file"),
        (THREE_VOTERS + "broker.id=4", 1, "needs cluster.secret.file"),
        (
            THREE_VOTERS + "broker.id=4\ncluster.secret.file=s\nprocess.roles=broker,controller",
            4,
            "must be broker for a node",
        ),
        ("controller.quorum.voters=1@localhost:1,1@localhost:2", 1, "twice"),
        ("controller.quorum.voters=1@localhost:1,2@localhost:1", 1, "the same address"),
        ("node.id=1\nbroker.id=2", 2, "differ"),
        ("process.roles=broker", 1, "broker,controller"),
        ("authorizer.class.name=com.example.OurAuthorizer", 1, "must be one of Kafka's own"),
        ("super.users=alice", 1, "'alice' is not of the form User:name"),
        ("broker.heartbeat.interval.ms=5000", 1, "at most half"),
        ("controller.quorum.election.timeout.ms=60", 1, "more than three times"),
        ("message.max.bytes=2000\nsocket.request.max.bytes=1000", 1, "exceeds"),
        ("replica.fetch.wait.max.ms=60000", 1, "leave the ISR"),
    ],
)
def test_refusals_name_the_line_and_the_reason(text: str, line: int, words: str) -> None:
    message = refusal(text)
    assert message.startswith(f"server.properties:{line}: ")
    assert words in message


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("min.insync.replicas=2", "reject acks=all"),
        ("default.replication.factor=3\nmin.insync.replicas=2", "no topic is created"),
        ("controller.quorum.voters=1@localhost:1,2@localhost:2\ncluster.secret.file=s", "no more failures"),
    ],
)
def test_legal_surprises_are_noted(text: str, words: str) -> None:
    assert any(words in note for note in read(text).notes)


@pytest.mark.long
@given(st.text())
def test_any_text_is_loaded_or_refused_in_one_line(text: str) -> None:
    try:
        read(text)
    except ConfigurationError as error:
        assert str(error).startswith("server.properties:")  # noqa: PT017


def test_overrides_stand_in_place_of_the_file() -> None:
    text = "broker.id=1\nlog.retention.hours=5\n"
    loaded = load(text, source="server.properties", overrides={"broker.id": "7", "num.partitions": "3"})
    assert loaded.settings.node_id == 7
    assert loaded.notes == load(text, source="server.properties").notes
    assert load(text, source="server.properties").settings.node_id == 1
    with pytest.raises(ConfigurationError, match=r"^--override: num\.partitions"):
        load(text, source="server.properties", overrides={"num.partitions": "none"})


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        ("127.0.0.1:2181", ("127.0.0.1", 2181)),
        ("ZOOKEEPER://localhost:0", ("localhost", 0)),
        ("", None),
        ("none", None),
    ],
)
def test_the_zookeeper_port_is_where_it_is_told_to_be(text: str, wanted: tuple[str, int] | None) -> None:
    listener = load(f"zookeeper.listener={text}\n", source="x").settings.zookeeper.listener
    assert (None if listener is None else (listener.host, listener.port)) == wanted


def test_there_is_no_zookeeper_port_by_default() -> None:
    assert load("", source="x").settings.zookeeper.listener is None


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("zookeeper.listener=2181", "is not of the form"),
        ("zookeeper.listener=0.0.0.0:2181", r"x:1: zookeeper\.listener: .* is reachable from other hosts"),
        ("zookeeper.min.session.timeout.ms=50000", "no client could have a session"),
        ("zookeeper.writable=maybe", "must be true or false"),
    ],
)
def test_a_zookeeper_port_that_cannot_be_is_refused(text: str, problem: str) -> None:
    with pytest.raises(ConfigurationError, match=problem):
        load(text, source="x")


@pytest.mark.parametrize(
    "listeners",
    [
        "listeners=SASL_PLAINTEXT://localhost:9092",
        "listeners=SASL_PLAINTEXT://[::1]:9092",
        "listeners=SASL_PLAINTEXT://:9092\nallow.insecure.listeners=true",
    ],
)
def test_plain_needs_no_tls_on_loopback_or_with_consent(listeners: str) -> None:
    def mechanisms(text: str) -> tuple[str, ...]:
        return dict(load(text, source="s").settings.sasl)["SASL_PLAINTEXT"].mechanisms

    assert mechanisms(f"{listeners}\nsasl.enabled.mechanisms=PLAIN") == ("PLAIN",)
    assert "PLAIN" not in mechanisms(listeners)
