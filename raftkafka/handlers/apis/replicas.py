"""DescribeReplicas. Only a replica's own node knows why it is offline."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Final

from raftkafka.broker.controller.replica_inquiry import ask_replicas
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import replicas as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import CorruptionError, DiskFullError, FileError, StorageError
from raftkafka.model.ids import NO_NODE, Offset, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.storage.directory.folders import kept_logs
from raftkafka.storage.replica.epochs import EpochHistory

_KeptLogs = dict[tuple[TopicId, int], list[str]]

WAIT_MAX_S: Final = 30.0
KEPT_LOGS_MAX: Final = 4
"""The most damaged logs that one replica names."""
_FAULTS: Final = (
    (CorruptionError, api.ReplicaFault.DAMAGED),
    (FileError, api.ReplicaFault.FILE),
    (DiskFullError, api.ReplicaFault.FULL),
    (StorageError, api.ReplicaFault.DISK),
)


def routes(services: Services) -> Routes:
    async def describe(context: RequestContext, request: api.DescribeReplicas) -> api.DescribeReplicasResponse:
        keys = [TopicIdPartition(each.topic_id, each.partition) for each in request.partitions[: api.REPLICAS_MAX]]
        others = services.store.image.active() - {services.settings.node_id} if request.wait_ms else ()
        theirs = await ask_replicas(services.peers, others, keys, wait_s=min(request.wait_ms / 1000, WAIT_MAX_S))
        return api.DescribeReplicasResponse(replicas=(*await in_slices(_own, services, keys), *theirs))

    return {api.DescribeReplicas: describe}


def _own(services: Services, named: list[TopicIdPartition]) -> list[api.ReplicaState]:
    keys = named or [*services.replicas.lost(), *services.unopened][: api.REPLICAS_MAX]
    listed: list[_KeptLogs] = []

    def kept(disk: Disk) -> _KeptLogs:
        """The directories are listed at most once for each request."""
        if not listed:
            listed.append(_kept_logs(services, disk))
        return listed[0]

    rows = [_state_of(services, key, kept) for key in sliced(keys)]
    return [each for each in rows if each is not None and (named or each.fault)]


def _kept_logs(services: Services, disk: Disk) -> _KeptLogs:
    kept: _KeptLogs = {}
    # A listing would block the event loop on a disk that hangs.
    for directory in () if services.replicas.has_hung_disk else services.settings.log_dirs:
        with suppress(StorageError):
            for key, paths in kept_logs(disk, str(directory.absolute())).items():
                kept.setdefault(key, []).extend(paths)
    return kept


def _state_of(services: Services, key: TopicIdPartition, kept: Callable[[Disk], _KeptLogs]) -> api.ReplicaState | None:
    own, state = services.settings.node_id, services.store.image.partition(key)
    if state is None or own not in state.replicas or not services.is_current():
        return None
    held = services.replicas.get(key)
    row = api.ReplicaState(node_id=own, topic_id=key.topic_id, partition=key.partition)
    error = services.unopened.get(key) if held is None else held.offline
    if error is not None:
        row = replace(
            row, fault=next(fault.value for kind, fault in _FAULTS if isinstance(error, kind)), cause=str(error)
        )
    elif held is not None:
        if own not in state.isr and len(state.isr) <= 1:  # it may have what the last eligible replica has lost
            copies = kept(held.space.disk).get(key, [])[-KEPT_LOGS_MAX:]
            folders = [services.log_dirs.found.path_of(key, held.topic), *copies]
            row = replace(row, path=api.FOLDER_SEPARATOR.join(folders))
        return _reaching(row, held.earliest_offset, held.log.log_end_offset, held.log.epochs)
    elif state.leader == NO_NODE and own in state.emptied and not services.log_dirs.holds(key):
        row = replace(row, fault=api.ReplicaFault.MISSING.value, cause="its log is in none of the log directories")
    else:
        return None
    topic = services.store.image.topics[key.topic_id].name
    row = replace(row, path=services.log_dirs.found.path_of(key, topic))
    if held is not None and held.log.saved.file is not None:
        # The log was whole when it was opened.
        log = held.log
        return row if log.saved.doubt else _reaching(row, held.earliest_offset, log.log_end_offset, log.epochs)
    final = services.log_dirs.found.final_state(key, topic)
    # The saved epochs are complete only up to the recovery point.
    if final is None or final.recovery_point != final.durable_end:
        return row
    start = state.head.start if state.head.manifest and final.start <= state.head.end else final.start
    return _reaching(row, start, final.recovery_point, EpochHistory(final.epochs))


def _reaching(row: api.ReplicaState, start: Offset, end: Offset, epochs: EpochHistory) -> api.ReplicaState:
    return replace(row, start_offset=start, end_offset=end, last_epoch=epochs.epoch_at(Offset(end - 1)))
