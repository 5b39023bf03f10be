"""The file `meta.properties`, which names the owner of a log directory.

Version 2 says that the directory has a state file. That file then holds the identity, and this one repeats it for people
and tools. Releases that would change the logs without their state refuse version 2.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.errors import StartupError, UnfitSettingsError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import DirectoryId, NodeId, TopicId
from raftkafka.storage.directory.topic_ids import decode_topic_id, encode_topic_id

META_FILE: Final = "meta.properties"


@frozen
class DirectoryIdentity:
    """The owner of a log directory.

    `directory_id` is 16 random bytes, generated at first use (KIP-858). `unsynced` means that records may have been
    acknowledged without a sync since the last clean shutdown.
    """

    cluster_id: str
    broker_id: NodeId
    directory_id: DirectoryId
    unsynced: bool = False


def encode_identity(identity: DirectoryIdentity, *, has_state_file: bool) -> bytes:
    lines = [
        f"version={2 if has_state_file else 1}",
        f"cluster.id={identity.cluster_id}",
        f"broker.id={identity.broker_id}",
        f"directory.id={encode_topic_id(TopicId(identity.directory_id))}",
    ]
    if identity.unsynced:
        lines.append("unsynced=true")
    return ("\n".join(lines) + "\n").encode("utf-8")


def decode_identity(content: bytes, directory: str) -> tuple[DirectoryIdentity, bool]:
    """The identity, and whether the directory has a state file. Raises StartupError if `content` is damaged."""
    fields = properties(content, separator="=")
    directory_id = decode_topic_id(fields.get("directory.id", ""))
    if fields.get("version") not in ("1", "2") or not fields.get("broker.id", "").isdecimal() or directory_id is None:
        raise StartupError(
            f"{directory}/{META_FILE} is damaged or of another version; it names the owner of the log directory {directory}"
        )
    identity = DirectoryIdentity(
        cluster_id=fields.get("cluster.id", ""),
        broker_id=NodeId(int(fields["broker.id"])),
        directory_id=DirectoryId(directory_id),
        unsynced=fields.get("unsynced") == "true",
    )
    return identity, fields["version"] == "2"


def check_owner(identity: DirectoryIdentity, directory: str, *, cluster_id: str, broker_id: NodeId) -> None:
    """Raises UnfitSettingsError if the directory belongs to another broker or cluster. An empty cluster id fits any."""
    if identity.broker_id != broker_id:
        raise UnfitSettingsError(
            f"the log directory {directory} belongs to broker {identity.broker_id}, this is broker {broker_id}"
        )
    if cluster_id and identity.cluster_id not in ("", cluster_id):
        raise UnfitSettingsError(
            f"the log directory {directory} belongs to cluster {identity.cluster_id}, this is cluster {cluster_id}"
        )


def properties(content: bytes, *, separator: str) -> dict[str, str]:
    lines = content.decode("utf-8", "replace").splitlines()
    pairs = (line.partition(separator) for line in lines if separator in line and not line.startswith("#"))
    return {key.strip(): value.strip() for key, _, value in pairs}
