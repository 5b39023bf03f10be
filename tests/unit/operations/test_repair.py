"""Repair turns Kafka's broker files into those of a cluster that starts, and leaves unaffected lines unchanged."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.operations.repair import Draft, Known, Repair, repair
from raftkafka.settings.files.lint import Level, lint
from raftkafka.settings.load import load
from raftkafka.settings.values import Settings

DOCUMENTED = """\
# Server Basics
broker.id={0}
listeners=PLAINTEXT://:9092
advertised.listeners=PLAINTEXT://**192.168.137.101**:9092
log.dirs=/data/kafka
zookeeper.connect=192.168.137.101:2181, 192.168.137.102:2181, 192.168.137.103:2181
zookeeper.connection.timeout.ms=6000
delete.topic.enable = True
"""
"""The files from the user's documentation: the same address in all three."""
ADDRESSES = {each: f"192.168.137.10{each}" for each in (1, 2, 3)}


def mended(
    *texts: str, addresses: dict[int, str] | None = None, is_trusted: bool = False, secret: str = "/etc/s"
) -> Repair:
    known = Known(addresses=addresses or {}, is_trusted=is_trusted, secret_file=secret)
    return repair([(f"server-{at}", text.encode()) for at, text in enumerate(texts, 1)], known)


def settings_of(repaired: Repair) -> list[Settings]:
    """The settings that nodes would start with. The files must have no errors, individually or together."""
    assert repaired.questions == ()
    files = [(draft.name, draft.content) for draft in repaired.drafts]
    assert [each for each in lint(files) if each.level is Level.ERROR] == []
    return [load(content, source=name).settings for name, content in files]


def documented() -> list[str]:
    return [DOCUMENTED.format(each) for each in (1, 2, 3)]


def test_three_documented_files_become_a_cluster() -> None:
    repaired = mended(*documented(), addresses={2: ADDRESSES[2], 3: ADDRESSES[3]}, is_trusted=True)
    assert repaired.needs_secret
    for node, settings in enumerate(settings_of(repaired), 1):
        assert [str(each) for each in settings.advertised_listeners] == [f"PLAINTEXT://{ADDRESSES[node]}:9092"]
        assert [(each.node_id, each.host, each.port) for each in settings.voters] == [
            (each, host, 9093) for each, host in ADDRESSES.items()
        ]
        assert str(settings.cluster_secret_file) == "/etc/s"
        assert settings.delete_topic_enable
    assert repaired.drafts[1].text == (
        "# Server Basics\nbroker.id=2\nlisteners=PLAINTEXT://:9092\nallow.insecure.listeners=true\n"
        "advertised.listeners=PLAINTEXT://192.168.137.102:9092\nlog.dirs=/data/kafka\n"
        "controller.quorum.voters=1@192.168.137.101:9093,2@192.168.137.102:9093,3@192.168.137.103:9093\n"
        "cluster.secret.file=/etc/s\ndelete.topic.enable = True\n"
    )
    (change,) = [each for each in repaired.drafts[1].changes if each.line == 4]
    assert change.text.endswith("Markdown emphasis was copied along with the value; the address of node 2")


def test_a_single_node_that_gets_logins_gets_the_secret_for_its_first_user() -> None:
    known = Known(addresses={1: "kafka1.example.com"}, is_trusted=False, secret_file="/etc/s", certificates="certs")
    repaired = repair([("server", b"broker.id=1\nlisteners=PLAINTEXT://:9092\nlog.dirs=/data\n")], known)
    assert repaired.certified
    assert repaired.needs_secret


def test_what_no_file_tells_is_asked_for_at_once() -> None:
    repaired = mended(*documented())
    asked = " ".join(each.options for each in repaired.questions)
    assert asked == "--address 1=HOST --address 2=HOST --address 3=HOST --certs certs"
    assert "zookeeper.connect names 192.168.137.101, 192.168.137.102" in repaired.questions[0].why
    assert mended(*documented(), addresses=ADDRESSES).questions[0].options == "--certs certs"


def test_nodes_on_one_machine_share_neither_ports_nor_directories() -> None:
    first, *others = settings_of(mended(*documented(), addresses=dict.fromkeys(ADDRESSES, "localhost")))
    nodes = [first, *others]
    assert not first.allow_insecure_listeners
    clients = {each.port for node in nodes for each in node.listeners}
    http = {node.http_listener.port for node in nodes if node.http_listener is not None}
    raft = {each.port for each in first.voters}
    assert len(clients | http | raft) == 9
    assert len({node.log_dirs for node in nodes}) == 3
    assert all(node.listeners == node.advertised_listeners for node in nodes)


def test_loopback_addresses_of_their_own_keep_the_port() -> None:
    nodes = settings_of(mended(*documented(), addresses={each: f"127.0.0.{each}" for each in ADDRESSES}))
    assert [str(node.listeners[0]) for node in nodes] == [f"PLAINTEXT://127.0.0.{each}:9092" for each in ADDRESSES]


def test_only_the_address_among_brokers_is_the_one_of_the_node() -> None:
    text = (
        "broker.id={0}\nlisteners=OUT://:9092,INSIDE://:9094\nadvertised.listeners=OUT://example.com:1909{0},INSIDE://10.0.0.{0}:9094\n"
        "listener.security.protocol.map=INSIDE:PLAINTEXT,OUT:PLAINTEXT\ninter.broker.listener.name=INSIDE\n"
    )
    nodes = settings_of(mended(*[text.format(each) for each in (1, 2, 3)], is_trusted=True))
    assert [each.host for each in nodes[0].voters] == ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
    assert [str(each) for each in nodes[1].advertised_listeners] == [
        "OUT://example.com:19092",
        "INSIDE://10.0.0.2:9094",
    ]


def test_a_cluster_behind_one_address_stays_as_it_is() -> None:
    text = (
        "broker.id={0}\nlisteners=PLAINTEXT://localhost:9092\nadvertised.listeners=PLAINTEXT://example.com:1909{0}\n"
        "controller.quorum.voters=1@localhost:1,2@localhost:2,3@localhost:3\ncluster.secret.file=/etc/s\n"
    )
    repaired = mended(*[text.format(each) for each in (1, 2, 3)])
    assert (repaired.questions, [draft.changes for draft in repaired.drafts]) == ((), [[], [], []])
    (single,) = mended("advertised.listeners=PLAINTEXT://example.com:9092\n").drafts
    assert single.changes == []


def test_files_with_one_id_are_not_guessed_about() -> None:
    repaired = mended(DOCUMENTED.format(1), DOCUMENTED.format(1), addresses=ADDRESSES, is_trusted=True)
    assert [each.options for each in repaired.questions] == ["a broker.id to each file"]


def test_a_controller_and_a_broker_of_kraft() -> None:
    controller = (
        "process.roles=controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\nlisteners=CONTROLLER://:9093\n"
        "advertised.listeners=CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER\n"
    )
    broker = (
        "process.roles=broker\nnode.id=2\ncontroller.quorum.bootstrap.servers=localhost:9093\ncontroller.listener.names=CONTROLLER\n"
        "listeners=PLAINTEXT://localhost:9092\nadvertised.listeners=PLAINTEXT://localhost:9092\n"
    )
    one, two = settings_of(mended(controller, broker))
    assert [each.node_id for each in two.voters] == [1]
    assert one.listeners[0].port != two.listeners[0].port


@pytest.mark.parametrize(
    ("text", "line"),
    [
        (
            "listeners=PLAINTEXT://:9092\nadvertised.listeners=PLAINTEXT://localhost:9092\n",
            "listeners=PLAINTEXT://localhost:9092",
        ),
        ("log.retention.hour=5\n", "log.retention.hours=5"),
        ('log.dirs="/data/a"\n', "log.dirs=/data/a"),
        ("broker.id=**7**\n", "broker.id=7"),
        ("controller.quorum.voters=1@a:1,2@b:1\n", "cluster.secret.file=/etc/s"),
    ],
)
def test_what_is_changed_in_one_file(text: str, line: str) -> None:
    repaired = mended(text, is_trusted=True)
    assert line in repaired.drafts[0].text.splitlines()
    settings_of(repaired)


@pytest.mark.parametrize(
    "text", ["xyzzy=1\n", "num.partitions=many\n", "listeners=SSL://localhost:9092\n", "broker.id=one\n"]
)
def test_what_has_no_one_meaning_stays(text: str) -> None:
    (draft,) = mended(text).drafts
    assert (draft.text, draft.changes) == (text, [])


def test_files_that_start_stay_as_they_are() -> None:
    once = mended(*documented(), addresses=ADDRESSES, is_trusted=True)
    again = mended(*[draft.text for draft in once.drafts])
    assert [draft.changes for draft in again.drafts] == [[], [], []]


def test_a_draft_escapes_what_its_encoding_lacks() -> None:
    draft = Draft("f", b"# dur\xe9e\n")
    draft.put("a", "/é/😀", "why")
    assert draft.content == b"# dur\xe9e\na=/\\u00e9/\\ud83d\\ude00\n"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "iso-8859-1", "utf-16"])
def test_a_draft_keeps_encoding_line_ends_and_comments(encoding: str) -> None:
    text = "# durée\r\na=1,\\\r\n  2\r\n! b\r\nc = 3"
    draft = Draft("f", text.encode(encoding))
    assert draft.content == text.encode(encoding)
    draft.put("a", "4", "why")
    draft.put("d", "C:\\x", "why", beside="a")
    draft.drop("c", "why")
    draft.put("e", "5", "why")
    assert draft.content == "# durée\r\na=4\r\nd=C:\\\\x\r\n! b\r\ne=5\r\n".encode(encoding)
    assert [each.line for each in draft.changes] == [2, 0, 5, 0]
    assert draft.value("d") == "C:\\x"


@given(st.lists(st.text(st.sampled_from("ab=:# \\\r\n\t1,*")), min_size=1, max_size=3))
def test_any_files_are_repaired_or_left(texts: list[str]) -> None:
    mended(*[f"num.partitions=1\n{text}" for text in texts], is_trusted=True)
