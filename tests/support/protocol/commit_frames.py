"""OffsetCommit frames, as another implementation encodes them."""

from __future__ import annotations

from tests.support.protocol.kafka_frames import framed
from tests.support.protocol.kafka_messages import REQUESTS, built


def commit_frame(topics, *, version=9, **fields):
    """Each topic is a name, an id and its rows."""
    names = "partition_index", "committed_offset", "committed_leader_epoch", "committed_metadata"
    listed = [
        {"name": name, "topic_id": topic_id, "partitions": [dict(zip(names, row, strict=True)) for row in rows]}
        for name, topic_id, rows in topics
    ]
    fields = {"group_id": "g", "generation_id_or_member_epoch": -1, "member_id": "", "topics": listed} | fields
    if version > 1:
        return bytes(framed(built(REQUESTS[8], version, **fields)))
    return _in_version_1(fields)


def _in_version_1(fields):
    """Kafka 4 has no schema of this version."""

    def string(text):
        return b"\xff\xff" if text is None else len(text.encode()).to_bytes(2) + text.encode()

    body = b"\0\x08\0\1\0\0\0\7" + string("shop") + string(fields["group_id"])
    body += fields["generation_id_or_member_epoch"].to_bytes(4, signed=True) + string(fields["member_id"])
    body += len(fields["topics"]).to_bytes(4)
    for topic in fields["topics"]:
        body += string(topic["name"]) + len(topic["partitions"]).to_bytes(4)
        for row in topic["partitions"]:
            body += row["partition_index"].to_bytes(4) + row["committed_offset"].to_bytes(8, signed=True) + b"\xff" * 8
            body += string(row["committed_metadata"])
    return len(body).to_bytes(4) + body
