"""The shapes of load, and the variants of the brokers that receive it."""

from __future__ import annotations

from typing import Final, NamedTuple


class Shape(NamedTuple):
    """Each request has one batch for each of `per_request` partitions. `in_flight` counts per connection."""

    partitions: int
    connections: int
    in_flight: int
    per_request: int
    records: int
    record_bytes: int

    @property
    def counts_requests(self) -> bool:
        """Whether the batches are so small that requests per second say more than bytes per second."""
        return self.records * self.record_bytes < 4_000

    def description(self, api: str) -> str:
        size = self.records * self.record_bytes
        batches = f"batches of {size / 1_000:g} kB" if size >= 1_000 else f"batches of {size} B"
        if self.per_request == 1:
            return batches
        return batches + (
            f", {self.per_request} in a request" if api == "produce" else f", {self.partitions} partitions"
        )


SHAPES: Final = {
    "single": Shape(partitions=12, connections=64, in_flight=1, per_request=1, records=1, record_bytes=100),
    "wide": Shape(partitions=200, connections=8, in_flight=2, per_request=50, records=5, record_bytes=100),
    "16k": Shape(partitions=12, connections=8, in_flight=5, per_request=1, records=16, record_bytes=1_000),
    "512k": Shape(partitions=12, connections=4, in_flight=2, per_request=1, records=512, record_bytes=1_000),
}


def shape_of(name: str) -> Shape:
    """A shape by its name, or by its six numbers with commas between them. Raises ValueError."""
    if name in SHAPES:
        return SHAPES[name]
    numbers = [int(each) for each in name.split(",")]
    if len(numbers) != len(Shape._fields) or min(numbers) < 1:
        raise ValueError(f"a shape has the positive numbers {', '.join(Shape._fields)}")
    return Shape(*numbers)


class Variant(NamedTuple):
    """`syncs`: a write is on disk before it is acknowledged. `shapes` are those that run unless others are chosen.

    `logins` needs `tls`: the clients log in with SCRAM, and ACLs apply to them.
    """

    tls: bool = False
    logins: bool = False
    codec: str = "none"
    replicas: int = 1
    syncs: bool = False
    shapes: tuple[str, ...] = tuple(SHAPES)

    @property
    def fetches(self) -> bool:
        """A fetch neither decompresses nor syncs, so those variants would only repeat the plain figures."""
        return self.codec == "none" and not self.syncs


VARIANTS: Final = {
    "plain": Variant(),
    "tls": Variant(tls=True),
    "lz4": Variant(codec="lz4", shapes=("16k", "512k")),
    "zstd": Variant(codec="zstd", shapes=("16k", "512k")),
    "sync": Variant(syncs=True),
    "replicas": Variant(replicas=3),
}
