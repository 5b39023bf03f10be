"""A leader's view of its replicas, and the fetches that change it."""

from __future__ import annotations

from raftkafka.model.ids import BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch
from raftkafka.storage.replica.append_rules import advance_watermark
from raftkafka.storage.replica.append_state import AppendState
from raftkafka.storage.replica.leader import LeaderState

LAG_S = 30.0


def nodes(*ids: int) -> tuple[NodeId, ...]:
    return tuple(NodeId(each) for each in ids)


def lead(*, isr=(1, 2, 3), replicas=(1, 2, 3), end=0, counted=None, high_watermark=0, min_insync=1, start=None, elr=()):
    state = AppendState()
    state.counts_flushed, state.flushed_offset = True, end if counted is None else counted
    state.log_end_offset, state.high_watermark = end, high_watermark
    return LeaderState(
        state,
        node_id=NodeId(1),
        leader_epoch=LeaderEpoch(5),
        partition_epoch=PartitionEpoch(7),
        replicas=nodes(*replicas),
        isr=nodes(*isr),
        epoch_start_offset=Offset(end if start is None else start),
        min_insync_replicas=min_insync,
        now=100.0,
        lag_time_max_s=LAG_S,
        elr=nodes(*elr),
    )


def local(leader, end, counted=None):
    state = leader._state
    state.log_end_offset, state.flushed_offset = end, max(state.flushed_offset, end if counted is None else counted)
    return advance_watermark(state)


def fetch(leader, node, offset, *, counted=None, now=100.0, epoch=10):
    return leader.on_fetch(
        NodeId(node),
        fetch_offset=Offset(offset),
        counted_offset=Offset(offset if counted is None else counted),
        broker_epoch=BrokerEpoch(epoch),
        now=now,
    )


def everybody(_):
    return True


def ids(proposal):
    return None if proposal is None else [member.node_id for member in proposal]
