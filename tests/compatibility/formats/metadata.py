"""Cluster metadata: the commands in Raft entries, and the snapshot."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final, get_args, get_type_hints

from raftkafka.metadata import command_codec, commands, image, links, snapshot, upkeep
from raftkafka.metadata.znodes import commands as znode_commands
from raftkafka.metadata.znodes import tree
from raftkafka.metadata.znodes.sorted_map import SortedMap
from raftkafka.model.backup import Backup
from raftkafka.model.ids import PartitionIndex
from raftkafka.model.tiers import Head
from tests.compatibility import samples
from tests.compatibility.formats.kinds import Format
from tests.compatibility.values import names_of


def _read_command(entry: bytes, _: Any) -> Any:
    [command] = command_codec.decode(entry)
    return command


def _images() -> dict[str, Any]:
    nobody = replace(image.Image.empty(), znodes=tree.indexed(SortedMap(), SortedMap()))
    names = ("every field", "variant 2", "variant 3")
    return {**{f"Image, {name}": _image(variant) for variant, name in enumerate(names)}, "Image, empty": nobody}


def _image(variant: int) -> image.Image:
    """Maps are keyed by a field of their values, partitions numbered by position. The rest is generated from fields."""
    own = {"brokers": image.Broker, "topics": image.Topic, "topic_ids": tree.Session, "znodes": tree.Znode}
    own |= {"links": links.Link, "copied_rights": links.CopiedRights}
    made = samples.parts({**get_type_hints(image.Image), **own}, variant)
    broker, topic, session, node, link, copied = [made.pop(name) for name in own]
    topic = replace(
        topic, partitions=tuple([replace(each, index=PartitionIndex(at)) for at, each in enumerate(topic.partitions)])
    )
    topic = replace(topic, partitions=tuple([replace(each, head=_valid(each.head)) for each in topic.partitions]))
    topic = replace(topic, mirror=replace(topic.mirror, source_topic_id=b"source_topic_id-"))
    made["backup"] = _with_small_counts(made["backup"])
    root, leaf = replace(node, acl=tree.OPEN_ACL, owner=0), replace(node, owner=session.session_id)
    return image.Image(
        brokers={broker.node_id: broker},
        topics={topic.topic_id: topic},
        topic_ids={topic.name: topic.topic_id},
        links={link.name: link},
        copied_rights={link.name: copied},
        znodes=tree.indexed(
            SortedMap([("", root), (tree.key_of("/leaf"), leaf)]), SortedMap([(session.session_id, session)])
        ),
        **made,
    )


def _valid(head: Head) -> Head:
    """The snapshot refuses an epoch of more than 31 bits."""
    return replace(head, start_epoch=head.start_epoch % 1_000_000, last_epoch=head.last_epoch % 1_000_000)


def _with_small_counts(backup: Backup) -> Backup:
    """The snapshot refuses a count of more than 31 bits."""
    report = backup.restore.report
    counts = {each: getattr(report, each) % 1_000_000 for each in ("topics", "partitions", "groups", "users", "acls")}
    return replace(backup, restore=replace(backup.restore, report=replace(report, **counts)))


def _classes(*modules: Any) -> dict[str, Any]:
    return {name: thing for module in modules for name, thing in vars(module).items() if isinstance(thing, type)}


_MODEL: Final = names_of("raftkafka.model")
FORMATS: Final = (
    Format(
        name="metadata-commands",
        head="Metadata commands, each as a Raft entry with one command",
        effect="a node cannot read its journal, and nodes of two versions end up with different metadata",
        kinds=get_args(commands.Command),
        write=lambda command: command_codec.encode([command]),
        read=_read_command,
        names=_MODEL | _classes(commands, upkeep, links) | _classes(znode_commands),
    ),
    Format(
        name="metadata-snapshot",
        head="Snapshot of the metadata, including the ZooKeeper tree",
        effect="a node does not start, or starts without a part of its metadata",
        more=_images,
        write=snapshot.encode,
        read=lambda content, _: snapshot.decode(content),
        names=_MODEL | _classes(tree, image, upkeep, links),
    ),
)
