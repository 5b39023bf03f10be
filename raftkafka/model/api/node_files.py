"""CheckNodeFiles (10035): which nodes could not start again from their settings, certificates and secrets."""

from __future__ import annotations

from typing import ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId


@frozen
class CheckNodeFiles(Request["CheckNodeFilesResponse"]):
    """With `all_nodes`, the receiving node also asks the others. With `compares`, a node whose files have changed first
    asks the others what they trust.
    """

    api_key: ClassVar[int] = 10_035
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    all_nodes: bool = True
    compares: bool = True


@frozen
class FileProblem:
    """A file that a node does not use. If it `prevents_restart`, the node would not start with it, or be refused."""

    node_id: NodeId
    text: str
    prevents_restart: bool


@frozen
class PublicStores:
    """The certificates that a listener presents and trusts, in DER. `anchors` is empty if they are not told."""

    listener: str
    chains: tuple[tuple[bytes, ...], ...]
    anchors: tuple[bytes, ...]


@frozen
class NodeTrust:
    """A listener's stores in use precede those that wait for the other nodes. `secrets` has a keyed hash of each cluster
    secret that the node accepts, first of the one that it uses.
    """

    stores: tuple[PublicStores, ...] = ()
    secrets: tuple[bytes, ...] = ()


@frozen
class CheckNodeFilesResponse(Response):
    """Omits nodes that are fenced. Only another node is told `trust`."""

    problems: tuple[FileProblem, ...] = ()
    silent: tuple[NodeId, ...] = ()
    trust: NodeTrust = NodeTrust()
