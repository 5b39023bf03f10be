"""Raft: messages between nodes, journal, snapshot file, voter sets, authentication of nodes."""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct
from typing import Any, Final, get_args

from raftkafka.adapters.raft import journal_records, messages, snapshot, voters
from raftkafka.broker.logs import history_files
from raftkafka.model import lineage
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import RaftVoter
from raftkafka.wire.node_auth import NodeAuthClient, NodeAuthServer, NodeIdentity
from tests.compatibility.formats.kinds import Format

_SEGMENT: Final = 7
_PAYLOADS: Final = {
    "begin": (journal_records.BASE, journal_records.base, None),
    "entry": (journal_records.ENTRY, journal_records.entry, journal_records.parse_entry),
    "truncate from": (journal_records.TRUNCATE, journal_records.truncate, journal_records.parse_truncate),
    "term and vote": (journal_records.TERM, journal_records.term_and_vote, journal_records.parse_term),
    "complete": (journal_records.COMPLETE, journal_records.complete, None),
    "mark": (journal_records.MARK, journal_records.mark, None),
}
"""Record type, encoder and decoder by the name that expressions use."""


def _write_segment(records: Sequence[tuple[Any, ...]]) -> bytes:
    """`records` are tuples: synced position, kind, content."""
    content = b""
    for synced, kind, *said in records:
        payload = _PAYLOADS[kind][1](*said)
        content += journal_records.frame(payload, segment=_SEGMENT, position=len(content), synced=synced)
    return content


def _read_segment(content: bytes, _: Any) -> list[tuple[Any, ...]]:
    kinds = {number: (kind, parse) for kind, (number, _, parse) in _PAYLOADS.items()}
    found = journal_records.scan(content, segment=_SEGMENT, path="golden")
    assert found[-1].end == len(content), "every record is intact"
    records: list[tuple[Any, ...]] = []
    for each in found:
        kind, parse = kinds[each.type]
        said = () if parse is None else parse(each.payload)
        records.append((each.synced, kind, *(said if kind == "term and vote" else () if parse is None else (said,))))
    return records


def _segments() -> dict[str, Any]:
    entry = (b"\x00a command", 5_000_000_003, 5_000_000_002)
    each = {
        "begin": (),
        "entry": (entry,),
        "truncate from": (5_000_000_004,),
        "term and vote": (5_000_000_005, 70_006),
        "complete": (),
        "mark": (),
    }
    whole = [(0, kind, *said) for kind, said in each.items()]
    return {
        **{f"Record, {kind}": [(0, kind, *said)] for kind, said in each.items()},
        "Record, a term without a vote": [(0, "term and vote", 5_000_000_005, None)],
        "Segment": [*whole, (21, "mark"), (42, "entry", (b"\x10voters", 5_000_000_005, 5_000_000_005))],
    }


_LENGTH: Final = Struct(">I")
_DIRECTORY: Final = b"0123456789abcdef"
_VOTERS: Final = (
    RaftVoter(node_id=NodeId(3), host="one.example", port=40_001),
    RaftVoter(node_id=NodeId(70_004), host="10.0.0.2", port=40_002, directory_id=_DIRECTORY),
)
_LINEAGE: Final = lineage.Lineage(
    spans=(lineage.Span(3, 40, 50), lineage.Span(5_000_000_001, 5_000_000_002, 5_000_000_003, 5_000_000_004)),
    landmarks=(lineage.Landmark(0, 4, 1_700_000_000_000),),
)


def _snapshots() -> dict[str, Any]:
    last, before = (b"\x00last", 5_000_000_003, 5_000_000_002), (b"\x00the one before", 5_000_000_002, 5_000_000_001)
    return {
        "Snapshot": snapshot.Snapshot(previous=before, last=last, state=b"the state", voters=b"some voters"),
        "Snapshot, with the bootstrap voters": snapshot.Snapshot(previous=before, last=last, state=b"the state"),
    }


def _messages() -> dict[str, Any]:
    """These need consistent numbers: terms rise along the entries, and a chunk lies within its snapshot."""
    entries = ((b"\x00one", 5_000_000_005, 5_000_000_006), (b"\x01", 5_000_000_006, 5_000_000_007))
    return {
        "AppendEntries": messages.AppendEntries(
            term=5_000_000_009,
            commit_index=5_000_000_002,
            number=5_000_000_003,
            previous_index=5_000_000_004,
            previous_term=5_000_000_001,
            entries=entries,
        ),
        "HistoryReport": messages.HistoryReport(committed=_LINEAGE.up_to(45), log=_LINEAGE),
        "SnapshotChunk": messages.SnapshotChunk(
            term=5_000_000_001,
            commit_index=5_000_000_002,
            number=5_000_000_003,
            position=5_000_000_004,
            total=5_000_000_015,
            chunk=b"a piece",
        ),
    }


def _write_proofs(sides: Any) -> bytes:
    """The three messages of the exchange, each after its length."""
    client, server = _sides(sides)
    first = client.first()
    challenge = server.on_first(first)
    _, proof = client.on_challenge(challenge)
    return b"".join([_LENGTH.pack(len(each)) + each for each in (first, challenge, proof)])


def _read_proofs(content: bytes, sides: Any) -> Any:
    """Both sides accept the recorded messages of the other."""
    said, at = [], 0
    while at < len(content):
        (length,) = _LENGTH.unpack_from(content, at)
        said.append(content[at + _LENGTH.size : at + _LENGTH.size + length])
        at += _LENGTH.size + length
    first, challenge, proof = said
    client, server = _sides(sides)
    server.on_first(first)
    server_id, _ = client.on_challenge(challenge)
    client_id = server.on_proof(proof)
    found = {"client": (client_id, server.peer_identity), "server": (server_id, client.peer_identity)}
    return {"secret": sides["secret"], **{side: (*known, sides[side][2]) for side, known in found.items()}}


def _sides(sides: Any) -> tuple[NodeAuthClient, NodeAuthServer]:
    """`sides` holds node id, identity and nonce of the client and of the server."""
    (client_id, client, client_nonce), (server_id, server, server_nonce) = sides["client"], sides["server"]
    return (
        NodeAuthClient(secret=sides["secret"], node_id=client_id, nonce=client_nonce, identity=client),
        NodeAuthServer(secret=sides["secret"], node_id=server_id, nonce=server_nonce, identity=server),
    )


def _proofs() -> dict[str, Any]:
    known = NodeIdentity(cluster_id="cluster-1", directory_id=_DIRECTORY)
    return {
        "Authentication": {
            "secret": b"a secret of the cluster",
            "client": (NodeId(70_001), known, b"nonce of client."),
            "server": (NodeId(70_002), NodeIdentity(cluster_id="cluster-1"), b"nonce of server."),
        }
    }


FORMATS: Final = (
    Format(
        name="raft-messages",
        head="Messages between voters and observers",
        effect="nodes of two versions cannot elect a leader or replicate metadata, so there is no rolling upgrade",
        kinds=tuple([each for each in get_args(messages.Message) if each.__name__ not in _messages()]),
        more=_messages,
        write=messages.encode,
        read=lambda frame, _: messages.decode(frame),
        names=vars(messages) | vars(lineage),
    ),
    Format(
        name="cluster-history",
        head="History file of a log directory: cluster id and lineage",
        effect="a node refuses its own cluster, or follows another history",
        more=lambda: {"History": ("cluster-1", _LINEAGE)},
        write=lambda content: history_files.encode(*content),
        read=lambda content, _: history_files.decode(content),
        names=vars(lineage),
    ),
    Format(
        name="raft-journal",
        head="Records of the Raft journal: synced position, kind, content",
        effect="a node does not start, or loses votes and entries",
        more=_segments,
        write=_write_segment,
        read=_read_segment,
        names={},
    ),
    Format(
        name="raft-snapshot",
        head="Snapshot file of Raft, around the snapshot of the metadata",
        effect="a node does not start, and followers refuse snapshots of leaders of other versions",
        more=_snapshots,
        write=snapshot.encode,
        read=lambda content, _: snapshot.decode(content),
        names={"Snapshot": snapshot.Snapshot},
    ),
    Format(
        name="raft-voters",
        head="Voter set, as in Raft entries and snapshots",
        effect="nodes of two versions count different majorities",
        more=lambda: {"Voters": _VOTERS},
        write=voters.encode,
        read=lambda content, _: voters.decode(content),
        names={"RaftVoter": RaftVoter},
    ),
    Format(
        name="node-authentication",
        head="Authentication of nodes: the three messages, each after its length",
        effect="nodes of two versions refuse each other",
        more=_proofs,
        write=_write_proofs,
        read=_read_proofs,
        names={"NodeIdentity": NodeIdentity},
    ),
)
