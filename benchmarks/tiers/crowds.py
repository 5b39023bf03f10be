"""Many consumers read different parts of a history at once: their shares, repeated downloads, and the node's memory."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from benchmarks.nodes import NodeProcess
from benchmarks.processes import peak_resident_mb, reset_peak
from benchmarks.tiers import readers
from benchmarks.tiers.readers import Reader
from benchmarks.tiers.scene import GIB, MIB, Plan, Row, Topic, nodes_with, restart
from benchmarks.tiers.store import LIMITED, Store, store_in
from raftkafka.services.object_store.objects import LISTS_BYTES
from raftkafka.settings.values import Settings
from raftkafka.storage.tier.blocks import BLOCK_BYTES

COLUMNS: Final = (
    "readers", "MB/s", "least, most of an equal share", "longest wait, s", "downloaded again", "memory added, MB", "bound, MB",
)  # fmt: skip
OVERHEAD_BYTES: Final = 64 * MIB
"""The buffers of the connections to the store, and what the allocator keeps."""


def bound_bytes(settings: Settings, partitions: int) -> int:
    """The memory that the readers of so many partitions may add to a node: blocks, indexes and responses.

    Consumers have three quarters of `fetch.memory.max.bytes`. A response keeps a block of up to three times its size.
    """
    cache_bytes = settings.object_store.cache_bytes
    responses_bytes = min(partitions * BLOCK_BYTES, settings.fetch_memory_max_bytes * 9 // 4)
    return cache_bytes + max(LISTS_BYTES, cache_bytes // 8) + responses_bytes + OVERHEAD_BYTES


def rows(plan: Plan) -> Iterator[Row]:
    hundred, thousand, seconds = plan.times(100, least=2), plan.times(1_000, least=3), max(1, 3 * plan.scale)
    with store_in(plan.directory) as store, nodes_with(1, plan, store.settings()) as [node]:
        topic = Topic([node.port], "long", 1, plan.times(128 * MIB, least=MIB))
        whole = topic.fill(plan.times(2 * GIB, least=8 * MIB) + MIB // 2)[0]

        def spread(count: int, offsets: range = whole, pause_s: float = 0) -> list[Reader]:
            step = len(offsets) // count
            parts = [offsets[at * step : (at + 1) * step] for at in range(count)]
            return [Reader(node.port, topic.name, {0: part}, pause_s) for part in parts]

        early, late = whole[: len(whole) // 2], whole[len(whole) // 2 :]
        yield _row(f"{hundred}", store, node, spread(hundred), seconds)
        yield _row(f"{thousand:,}", store, node, spread(thousand), 10 * seconds)
        for name, count, pause_s in (("slow", hundred, 1), ("slow", 2 * hundred, 1), ("paused", 2 * hundred, 1e3)):
            others = spread(count, early, pause_s)
            yield _row(f"1 beside {count} {name} ones", store, node, spread(1, late), 1.5 * seconds, others)
    with store_in(plan.directory) as store, nodes_with(1, plan, store.settings()) as [node]:
        wide = Topic([node.port], "wide", thousand, 2 * MIB).fill(thousand * (2 * MIB + MIB // 8))
        yield _row(f"1 with {thousand:,} partitions", store, node, [Reader(node.port, "wide", wide)], 10 * seconds)


def _row(
    name: str, store: Store, node: NodeProcess, counted: Sequence[Reader], seconds: float, others: Sequence[Reader] = ()
) -> Row:
    """The target: every reader gets records, no read fails, and the memory stays within its bound."""
    restart(node)
    store.impose(LIMITED)
    before, idle_mb, everyone = store.counts(), node.resident_mb(), [*others, *counted]
    bound_mb = bound_bytes(Settings(), sum(len(each.offsets) for each in everyone)) / 1e6
    reset_peak(node.pid)
    took_s = readers.read(everyone, seconds)
    added_mb, served = peak_resident_mb(node.pid) - idle_mb, store.counts() - before
    sizes = [each.size_bytes for each in counted]
    equal = max(1, sum(sizes) / len(sizes))
    cells = (
        name,
        f"{sum(sizes) / 1e6 / took_s:,.0f}",
        f"{min(sizes) / equal:.2f}, {max(sizes) / equal:.2f}",
        f"{max(each.longest_wait_s for each in counted):.1f}",
        f"{served['repeated_bytes'] / max(1, served['get_bytes']):.0%}",
        f"{added_mb:.0f}",
        f"{bound_mb:.0f}",
    )
    return Row(cells, added_mb <= bound_mb and all(each.size_bytes and not each.errors for each in everyone))
