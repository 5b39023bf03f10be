"""The differences from Apache Kafka that stay, each with its reason. `docs/reference/kafka-differences.md` is made from this list.

Prefer a change to the product over a new entry. An entry that histories can reach has a matcher in `expected/`, which
computes raftkafka's answer, and an example with a wrong answer in `examples/`.
"""

from typing import Final

from tests.conformance.histories.known import cluster, fetching, groups, offsets, producing, share_groups, tiering
from tests.conformance.histories.known.entry import Known

__all__ = ["KNOWN", "Known"]

KNOWN: Final = (
    *cluster.KNOWN,
    *groups.KNOWN,
    *share_groups.KNOWN,
    *offsets.KNOWN,
    *producing.KNOWN,
    *fetching.KNOWN,
    *tiering.KNOWN,
)
