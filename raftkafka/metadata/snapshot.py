"""Encodes the whole image for a Raft snapshot.

Pure. The round trip is exact. `[version, cluster id, feature level, defaults, configured defaults, broker
configs, client quotas, time, [broker...], next producer id, controller epoch, znodes, [topic...]]` in CBOR; a version
that is not known stops the node, as an unknown command does. `[[acl...], [credential...]]`, the upkeep, the group
configs, the links, the origins of rights, the claim and the backup follow, up to the last of them that is not empty. A broker ends
with its machine if it has named one, a topic with its mirror, and a partition with its head. The feature levels that
allow these keep older nodes out.

A link is `[link, [acl...], [quota entity...]]`, and ends with `[topic name...]` if it remembers any. The origins are
`[[[cluster id, [acl...], [quota entity...]]...], [[cluster id, acl or null, quota entity or null]...]]`: what was inherited
from each cluster, and where each copy came from.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice
from types import MappingProxyType
from typing import Any, Final

from raftkafka.metadata.command_codec import UnknownCommandError
from raftkafka.metadata.image import Broker, Defaults, Event, Growth, Image, PartitionState, QuotaEntity, Stamp, Topic
from raftkafka.metadata.links import NOTHING_COPIED, CopiedRights, Link, Mirror, Right
from raftkafka.metadata.upkeep import NO_UPKEEP, Upkeep
from raftkafka.metadata.znodes import snapshot as znodes
from raftkafka.model.acl_table import AclTable
from raftkafka.model.api.broker_lifecycle import ListenerEndpoint
from raftkafka.model.api.quotas import QuotaSubject
from raftkafka.model.backup import NO_BACKUP, Backup
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.cbor_stream import Stream, array_head
from raftkafka.model.encoding.shape import Shape, field_of
from raftkafka.model.errors import CorruptionError, ProtocolError
from raftkafka.model.features import FeatureRange
from raftkafka.model.ids import PartitionIndex
from raftkafka.model.rights import AclBinding, CredentialKey, ScramCredential
from raftkafka.model.tiers import NO_CLAIM, NO_HEAD, Claim, Head

VERSION: Final = 1
SNAPSHOT_BYTES_MAX: Final = 256 << 20
_FIELDS: Final = 13
"""Without the rights, the upkeep, the group configs, the links, the origins, the claim and the backup."""
_UPKEEP: Final = Shape(Upkeep, any_number=True)
_LINK: Final = Shape(Link, any_number=True)
_MIRROR: Final = Shape(Mirror, any_number=True)
_HEAD: Final = Shape(Head)
_CLAIM: Final = Shape(Claim)
_BACKUP: Final = Shape(Backup)
_SUBJECT: Final = field_of(QuotaSubject)
_ACL_FIELDS: Final = (
    "resource_type",
    "resource_name",
    "pattern_type",
    "principal",
    "host",
    "operation",
    "permission_type",
)

ROWS_PER_PIECE: Final = 200
"""Packed and encoded in about a millisecond."""


def encode(image: Image) -> bytes:
    """About 16 bytes per partition of three replicas with small epochs."""
    return b"".join(pieces(image))


def pieces(image: Image) -> Iterator[bytes]:
    """The bytes of `encode` in pieces, so that the caller can yield to the event loop in between."""
    with_backup = image.backup != NO_BACKUP
    with_claim = with_backup or image.claim != NO_CLAIM
    with_origins = with_claim or bool(image.inherited_rights or image.origins)
    with_links = with_origins or bool(image.links)
    with_groups = with_links or bool(image.group_configs)
    with_upkeep = with_groups or image.upkeep != NO_UPKEEP
    with_rights = with_upkeep or bool(image.acls or image.credentials or image.ip_rates)
    further = with_rights + with_upkeep + with_groups + with_links + with_origins + with_claim + with_backup
    yield _array_header(_FIELDS + further) + b"".join(
        map(
            cbor.encode,
            (
                VERSION,
                image.cluster_id,
                image.feature_level,
                _packed_defaults(image.defaults),
                _packed_defaults(image.configured_defaults),
                [(node_id, dict(configs)) for node_id, configs in image.broker_configs.items()],
            ),
        )
    )
    quotas = image.client_quotas
    yield from _rows(len(quotas), ((*entity, dict(own)) for entity, own in quotas.items()))
    yield cbor.encode(image.time_ms)
    yield cbor.encode([_packed_broker(broker) for broker in image.brokers.values()])
    yield cbor.encode(int(image.next_producer_id)) + cbor.encode(image.controller_epoch)
    yield from znodes.pieces(image.znodes, _array_header)
    gathered = [_array_header(len(image.topics))]
    count = 0
    for topic in image.topics.values():
        gathered += [
            _array_header(5 + (topic.mirror is not None)),
            *map(cbor.encode, (topic.name, topic.topic_id, dict(topic.configs), _packed_stamps(topic))),
        ]
        gathered.append(_array_header(len(topic.partitions)))
        for first in range(0, len(topic.partitions), ROWS_PER_PIECE):
            some = topic.partitions[first : first + ROWS_PER_PIECE]
            gathered += [cbor.encode(_packed_partition(each)) for each in some]
            count += len(some)
            if count >= ROWS_PER_PIECE:
                yield b"".join(gathered)
                gathered, count = [], 0
        if topic.mirror is not None:
            gathered.append(cbor.encode(_MIRROR.encode(topic.mirror)))
    yield b"".join(gathered)
    if with_rights:
        yield array_head(3)
        yield from _rows(len(image.acls), map(_packed_acl, image.acls))
        yield from _rows(len(image.credentials), (_packed_credential(*each) for each in image.credentials.items()))
        yield cbor.encode(dict(image.ip_rates))
    if with_upkeep:
        yield cbor.encode(_UPKEEP.encode(image.upkeep))
    if with_groups:
        groups = image.group_configs
        yield from _rows(len(groups), ((group_id, dict(own)) for group_id, own in groups.items()))
    if with_links:
        yield array_head(len(image.links))
        for name, link in image.links.items():
            copied = image.copied_rights.get(name, NOTHING_COPIED)
            yield from _copied_pieces(_LINK.encode(link), copied)
    if with_origins:
        yield array_head(2) + array_head(len(image.inherited_rights))
        for cluster_id, inherited in image.inherited_rights.items():
            yield from _copied_pieces(cluster_id, inherited)
        yield from _rows(len(image.origins), (_packed_origin(*each) for each in image.origins.items()))
    if with_claim:
        yield cbor.encode(_CLAIM.encode(image.claim))
    if with_backup:
        yield cbor.encode(_BACKUP.encode(image.backup))


def _copied_pieces(owner: object, copied: CopiedRights) -> Iterator[bytes]:
    yield array_head(3 + bool(copied.topics)) + cbor.encode(owner)
    yield from _rows(len(copied.acls), map(_packed_acl, copied.acls))
    yield from _rows(len(copied.quotas), map(_SUBJECT.encode, copied.quotas))
    if copied.topics:
        yield from _rows(len(copied.topics), copied.topics)


def _packed_origin(right: Right, cluster_id: str) -> tuple[object, ...]:
    if isinstance(right, AclBinding):
        return cluster_id, _packed_acl(right), None
    return cluster_id, None, _SUBJECT.encode(right)


def _packed_acl(acl: AclBinding) -> list[object]:
    return [getattr(acl, name) for name in _ACL_FIELDS]


def _acl(fields: Any) -> AclBinding:
    return AclBinding(**dict(zip(_ACL_FIELDS, fields, strict=True)))


def _rows(count: int, rows: Iterable[object]) -> Iterator[bytes]:
    """An array of `count` rows, in pieces."""
    yield array_head(count)
    encoded = map(cbor.encode, rows)
    while piece := b"".join(islice(encoded, ROWS_PER_PIECE)):
        yield piece


def _packed_credential(key: CredentialKey, credential: ScramCredential) -> tuple[object, ...]:
    return (*key, credential.salt, credential.stored_key, credential.server_key, credential.iterations)


def _array_header(length: int) -> bytes:
    """CBOR's head of an array of `length` items that follow (RFC 8949, 3: major type 4, a length of four bytes)."""
    return b"\x9a" + length.to_bytes(4, "big")


def decode(data: bytes | memoryview) -> Image:
    """The image that `encode` was given. May pause.

    Raises:
        UnknownCommandError: a newer version wrote it.
        CorruptionError: the snapshot is malformed.
    """
    try:
        if len(data) > SNAPSHOT_BYTES_MAX:
            raise ValueError(f"it exceeds the limit of {SNAPSHOT_BYTES_MAX}")
        stream = Stream(data)
        fields = stream.length()
        if fields and (version := stream.item()) != VERSION:
            raise UnknownCommandError(f"metadata snapshot version {version} is unknown here: upgrade this node")
        if fields > _FIELDS + 7:
            raise UnknownCommandError("the metadata snapshot has parts of a later feature level: upgrade this node")
        if fields < _FIELDS:
            raise ValueError(f"it has {fields} fields")
        image = _image(stream)
        if fields > _FIELDS:
            image = _with_rights(image, stream)
        if fields > _FIELDS + 1:
            image = replace(image, upkeep=_UPKEEP.decode(stream.item()))
        if fields > _FIELDS + 2:
            groups = {group_id: MappingProxyType(dict(own)) for group_id, own in stream.items()}
            image = replace(image, group_configs=MappingProxyType(groups))
        if fields > _FIELDS + 3:
            image = _with_links(image, stream)
        if fields > _FIELDS + 4:
            image = _with_origins(image, stream)
        if fields > _FIELDS + 5:
            image = replace(image, claim=_CLAIM.decode(stream.item()))
        if fields > _FIELDS + 6:
            image = replace(image, backup=_BACKUP.decode(stream.item()))
        image.topic_index()
    except (ProtocolError, ValueError, TypeError, LookupError, AttributeError) as error:
        raise CorruptionError(f"a metadata snapshot of {len(data)} bytes is malformed: {error}") from error
    return image


def _image(stream: Stream) -> Image:
    cluster_id, feature_level, defaults, configured_defaults, broker_configs = [stream.item() for _ in range(5)]
    quotas = {QuotaEntity(user, client): MappingProxyType(dict(own)) for user, client, own in stream.items()}
    time_ms, packed_brokers, next_producer_id, controller_epoch = [stream.item() for _ in range(4)]
    numbers = (feature_level, time_ms, next_producer_id, controller_epoch)
    if type(cluster_id) is not str or any(type(each) is not int for each in numbers):
        raise TypeError("the cluster id must be a string, and its level, time and counters must be integers")
    brokers = [_broker(*each) for each in packed_brokers]
    stream.enter(2)
    tree = znodes.unpacked((list(stream.items()), stream.items()))
    topics = [_topic(stream) for _ in stream.places()]
    configs = {node_id: MappingProxyType(dict(own)) for node_id, own in broker_configs}
    return Image(
        cluster_id=cluster_id,
        feature_level=feature_level,
        brokers=MappingProxyType({broker.node_id: broker for broker in brokers}),
        topics=MappingProxyType({topic.topic_id: topic for topic in topics}),
        topic_ids=MappingProxyType({topic.name: topic.topic_id for topic in topics}),
        defaults=_defaults(*defaults),
        configured_defaults=_defaults(*configured_defaults),
        broker_configs=MappingProxyType(configs),
        client_quotas=MappingProxyType(quotas),
        time_ms=time_ms,
        next_producer_id=next_producer_id,
        controller_epoch=controller_epoch,
        znodes=tree,
    )


def _with_rights(image: Image, stream: Stream) -> Image:
    stream.enter(3)
    return replace(
        image,
        acls=AclTable(map(_acl, stream.items())),
        credentials=MappingProxyType({CredentialKey(*each[:2]): _credential(*each[2:]) for each in stream.items()}),
        ip_rates=MappingProxyType({str(address): float(rate) for address, rate in stream.item().items()}),
    )


def _with_links(image: Image, stream: Stream) -> Image:
    links, copied = {}, {}
    for _ in stream.places():
        packed, rights = _copied(stream)
        link = _LINK.decode(packed)
        links[link.name] = link
        if rights != NOTHING_COPIED:
            copied[link.name] = rights
    return replace(image, links=MappingProxyType(links), copied_rights=MappingProxyType(copied))


def _with_origins(image: Image, stream: Stream) -> Image:
    stream.enter(2)
    inherited = dict([_copied(stream) for _ in stream.places()])
    origins: dict[Right, str] = {
        _SUBJECT.decode(subject) if acl is None else _acl(acl): str(cluster_id)
        for cluster_id, acl, subject in stream.items()
    }
    return replace(image, inherited_rights=MappingProxyType(inherited), origins=MappingProxyType(origins))


def _copied(stream: Stream) -> tuple[Any, CopiedRights]:
    if (fields := stream.length()) not in (3, 4):
        raise ValueError(f"copied rights have {fields} fields")
    return stream.item(), CopiedRights(
        acls=MappingProxyType(dict.fromkeys(map(_acl, stream.items()))),
        quotas=MappingProxyType(dict.fromkeys(map(_SUBJECT.decode, stream.items()))),
        topics=MappingProxyType(dict.fromkeys(map(str, stream.items() if fields == 4 else ()))),
    )


def _credential(salt: Any, stored_key: Any, server_key: Any, iterations: Any) -> ScramCredential:
    return ScramCredential(salt=salt, stored_key=stored_key, server_key=server_key, iterations=iterations)


def _packed_defaults(defaults: Defaults) -> tuple[object, ...]:
    return (defaults.min_insync_replicas, defaults.unclean_leader_election)


def _defaults(min_insync_replicas: Any, unclean: Any) -> Defaults:
    return Defaults(min_insync_replicas=min_insync_replicas, unclean_leader_election=unclean)


def _packed_broker(broker: Broker) -> tuple[object, ...]:
    return (
        broker.node_id,
        broker.epoch,
        broker.incarnation_id,
        [(endpoint.name, endpoint.host, endpoint.port) for endpoint in broker.listeners],
        broker.rack,
        broker.directories,
        (broker.features.lowest, broker.features.highest),
        broker.fenced,
        broker.in_controlled_shutdown,
        broker.producer_id_block,
        broker.unfenced,
        *([broker.named_machine] if broker.named_machine else []),
    )


def _broker(*fields: Any) -> Broker:
    node_id, epoch, incarnation_id, listeners, rack, directories, *state = fields
    (low, high), fenced, in_controlled_shutdown, producer_id_block, unfenced, *named = state
    [machine] = named or [""]
    return Broker(
        node_id=node_id,
        epoch=epoch,
        incarnation_id=incarnation_id,
        listeners=tuple([ListenerEndpoint(name=name, host=host, port=port) for name, host, port in listeners]),
        rack=rack,
        directories=tuple(directories),
        features=FeatureRange(lowest=low, highest=high),
        fenced=fenced,
        in_controlled_shutdown=in_controlled_shutdown,
        producer_id_block=producer_id_block,
        unfenced=Stamp(*unfenced),
        named_machine=machine,
    )


def _packed_partition(partition: PartitionState) -> tuple[object, ...]:
    return (
        partition.replicas,
        partition.isr,
        partition.leader,
        partition.leader_epoch,
        partition.partition_epoch,
        partition.adding,
        partition.removing,
        partition.elr,
        partition.last_known_leader,
        partition.emptied,
        partition.history,
        *([_HEAD.encode(partition.head)] if partition.head is not NO_HEAD else []),
    )


def _partition(index: int, *fields: Any) -> PartitionState:
    replicas, isr, leader, leader_epoch, partition_epoch, adding, removing, elr, *rest = fields
    last_known_leader, emptied, history, *tiered = rest
    [head] = map(_HEAD.decode, tiered) if tiered else [NO_HEAD]
    return PartitionState(
        index=PartitionIndex(index),
        replicas=tuple(replicas),
        isr=tuple(isr),
        leader=leader,
        leader_epoch=leader_epoch,
        partition_epoch=partition_epoch,
        adding=tuple(adding),
        removing=tuple(removing),
        elr=tuple(elr),
        last_known_leader=last_known_leader,
        emptied=tuple(emptied),
        history=tuple([_event(each) for each in history]),
        head=head,
    )


def _event(fields: Any) -> Event:
    time_ms, cause, node_id, leader, leader_epoch, isr, zxid, controller_epoch = fields
    return Event(time_ms, cause, node_id, leader, leader_epoch, tuple(isr), zxid, controller_epoch)


def _packed_stamps(topic: Topic) -> tuple[object, ...]:
    growth = [(each.first, *each.stamp) for each in topic.growth]
    return (growth, topic.assigned, topic.configured)


def _topic(stream: Stream) -> Topic:
    fields = stream.length()
    if fields not in (5, 6):
        raise ValueError(f"a topic has {fields} fields")
    name, topic_id, configs, (growth, assigned, configured) = [stream.item() for _ in range(4)]
    return Topic(
        name=name,
        topic_id=topic_id,
        configs=MappingProxyType(configs),
        growth=tuple([Growth(first, Stamp(zxid, time_ms)) for first, zxid, time_ms in growth]),
        assigned=Stamp(*assigned),
        configured=Stamp(*configured),
        partitions=tuple([_partition(index, *each) for index, each in enumerate(stream.items())]),
        mirror=_MIRROR.decode(stream.item()) if fields == 6 else None,
    )
