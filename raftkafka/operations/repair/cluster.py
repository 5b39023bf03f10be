"""Converts the settings files of ZooKeeper-based Kafka brokers into those of one raftkafka cluster.

Pure. Node addresses and trust in the network are never guessed: they come from `Known`, or the user is asked.
Invariant: no cluster-wide change is made until every question is answered.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.operations.repair.draft import Draft
from raftkafka.operations.repair.nodes import Node, find_addresses, nodes_of
from raftkafka.operations.repair.ports import separate
from raftkafka.operations.repair.protection import protect
from raftkafka.operations.repair.spelling import correct_spelling
from raftkafka.settings import parsers
from raftkafka.settings.kafka_keys import ZOOKEEPER_KEYS
from raftkafka.settings.parsers import split_list
from raftkafka.settings.validate import is_loopback
from raftkafka.settings.values import Listener, Settings

VOTERS_MAX: Final = 5
"""More voters slow down commits and add little safety."""
_VOTERS: Final = "controller.quorum.voters"
_TRUST: Final = "allow.insecure.listeners"


@frozen
class Known:
    """Facts that the files lack: addresses by node id, the path of the cluster secret, and either a certificate
    directory or trust in the network.
    """

    addresses: Mapping[int, str]
    is_trusted: bool
    secret_file: str
    certificates: str = ""


@frozen
class Question:
    """The options that the user must supply, and why."""

    options: str
    why: str


@frozen
class Repair:
    """The files with their changes, which are complete if there are no questions."""

    drafts: tuple[Draft, ...]
    questions: tuple[Question, ...]
    needs_secret: bool
    certified: tuple[tuple[int, str], ...] = ()
    """Ids and addresses of nodes that need a certificate."""


def repair(files: Sequence[tuple[str, bytes]], known: Known) -> Repair:
    """Change the files of one cluster, given as names and contents, so that its nodes start.

    Raises:
        ValueError: a file is not a node's settings.
    """
    drafts = tuple([Draft(name, content) for name, content in files])
    for draft in drafts:
        correct_spelling(draft)
    nodes = nodes_of(drafts)
    find_addresses(nodes, known.addresses)
    questions = tuple(_questions(nodes, known)) or tuple(_shared_ids(drafts))
    certified: list[tuple[int, str]] = []
    if nodes and not questions:
        separate(nodes)
        _write_quorum(nodes)
        for node in nodes:
            is_protected = bool(known.certificates) and _is_exposed(node)
            # A node with logins gets its first user from an `rk` that knows the secret.
            _write_secret(node, known, is_needed=len(nodes) > 1 or is_protected)
            if known.certificates and is_protected:
                protect(node, known.certificates)
                certified.append((node.node_id, node.address))
            _write_listeners(node, known)
            _drop_zookeeper(node, is_alone=len(nodes) == 1 and not node.draft.value(_VOTERS))
    secrets = {draft.value("cluster.secret.file") for draft in drafts}
    return Repair(
        drafts=drafts, questions=questions, needs_secret=known.secret_file in secrets, certified=tuple(certified)
    )


def _shared_ids(drafts: Sequence[Draft]) -> list[Question]:
    ids = [draft.value("node.id", "broker.id") or str(Settings().node_id) for draft in drafts]
    if len(set(ids)) == len(ids):
        return []
    return [Question(options="a broker.id to each file", why="each node needs a unique id")]


def _questions(nodes: Sequence[Node], known: Known) -> list[Question]:
    questions: list[Question] = []
    unknown = [node for node in nodes if not node.address]
    if unknown:
        options = " ".join([f"--address {node.node_id}=HOST" for node in unknown])
        servers = split_list((nodes[0].draft.value("zookeeper.connect") or "").partition("/")[0])
        hosts = ", ".join([server.rpartition(":")[0] or server for server in servers])
        hint = f" (zookeeper.connect names {hosts})" if hosts else ""
        questions.append(Question(options=options, why=f"the files do not give the addresses of these nodes{hint}"))
    exposed = [node for node in nodes if _is_exposed(node)]
    if exposed and not known.is_trusted and not known.certificates:
        local = ", unless HOST is this machine" if unknown else ""
        why = (
            f"other hosts reach these listeners{local}: this option enables encryption and logins "
            "(--trusted-network leaves them open)"
        )
        questions.append(Question(options="--certs certs", why=why))
    return questions


def _is_exposed(node: Node) -> bool:
    """Whether other machines can reach the node's listeners although its file does not allow that yet."""
    if (node.draft.value(_TRUST) or "").lower() == "true":
        return False
    if is_loopback(node.address):
        # Its listeners will bind to loopback, but Raft listens at the address in the voter list.
        return not node.joins and not node.controllers and not all(is_loopback(each.host) for each in node.quorum)
    return node.joins or not all(is_loopback(each.host) for each in [*node.listeners, *node.controllers, *node.quorum])


def _write_quorum(nodes: Sequence[Node]) -> None:
    if not nodes[0].joins:
        return
    voters = _voters(nodes)
    named = ",".join([f"{node.node_id}@{_bracketed(node.address)}:{node.raft_port}" for node in voters])
    for node in nodes:
        why = "the nodes store the cluster metadata themselves; these are the voters"
        node.draft.put(_VOTERS, named, why, beside="zookeeper.connect")
        wanted = "broker,controller" if node in voters else "broker"
        if (
            node.roles
            and set(node.roles) != set(wanted.split(","))
            and not (node in voters and node.roles == ("controller",))
        ):
            node.draft.put("process.roles", wanted, "to match controller.quorum.voters")


def _write_secret(node: Node, known: Known, *, is_needed: bool) -> None:
    voters = split_list(node.draft.value(_VOTERS) or "")
    is_alone = not voters or (len(voters) == 1 and voters[0].startswith(f"{node.node_id}@"))
    if (is_needed or not is_alone) and not node.draft.value("cluster.secret.file"):
        why = "nodes prove to each other that they know the secret; the same file has to be on every node"
        node.draft.put("cluster.secret.file", known.secret_file, why, beside=_VOTERS)


def _voters(nodes: Sequence[Node]) -> list[Node]:
    """The controllers of a KRaft cluster, or else the first nodes. An even count tolerates no more failures than the
    odd count below it.
    """
    chosen = [node for node in nodes if "controller" in node.roles]
    if not chosen:
        ordered = sorted(nodes, key=lambda node: node.node_id)[:VOTERS_MAX]
        chosen = ordered[: len(ordered) - (len(ordered) % 2 == 0)]
    return chosen


def _write_listeners(node: Node, known: Known) -> None:
    draft, local = node.draft, is_loopback(node.address)
    bound = ",".join([_written(each) for each in [*node.listeners, *node.controllers]])
    before = draft.value("listeners")
    if (before is None and node.listeners != _defaults()) or (before is not None and _parsed(before) != _parsed(bound)):
        why = "no other machine has to reach it" if local else "clients and the other nodes reach it here"
        draft.put("listeners", bound, why, beside="broker.id")
    if node.advertised:
        told = ",".join([_written(each) for each in node.advertised])
        own = [
            each
            for each in _parsed(draft.value("advertised.listeners") or "")
            if each.name not in _names(node.controllers)
        ]
        if own != node.advertised:
            draft.put("advertised.listeners", told, f"the address of node {node.node_id}", beside="listeners")
    if _is_exposed(node) and known.is_trusted:
        draft.put(_TRUST, "true", "the network is trusted, as --trusted-network says", beside="listeners")


def _drop_zookeeper(node: Node, *, is_alone: bool) -> None:
    alone = (
        "; this node is a cluster of its own; if it is one of several, pass all their files at once" if is_alone else ""
    )
    for key in sorted(ZOOKEEPER_KEYS & node.draft.found.keys()):
        node.draft.drop(key, "there is no ZooKeeper" + alone * (key == "zookeeper.connect"))


def _written(listener: Listener) -> str:
    return f"{listener.name}://{_bracketed(listener.host)}:{listener.port}"


def _bracketed(host: str) -> str:
    return f"[{host}]" if ":" in host else host


def _parsed(text: str) -> list[Listener]:
    found = parsers.listeners(text) if text else ()
    assert isinstance(found, tuple)
    return list(found)


def _defaults() -> list[Listener]:
    return list(Settings().listeners)


def _names(listeners: Sequence[Listener]) -> set[str]:
    return {each.name for each in listeners}
