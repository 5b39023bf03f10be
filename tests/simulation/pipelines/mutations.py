"""Deliberate bugs in what the batches behind a refused one get."""

from __future__ import annotations

from raftkafka.model.refused_batches import RefusedBatches
from raftkafka.storage.replica.producers import ProducerTable
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.pipelines.scenario import SCENARIO


def call_the_batches_behind_out_of_order() -> Bug:
    """A leader forgets that it has refused a batch."""
    return _replaced(RefusedBatches, "note", lambda _: lambda *_: None)


def let_a_batch_overtake_the_first() -> Bug:
    """A log that does not know a producer appends the batch behind a refused one."""

    def only_if_known(lacks):
        return lambda self, producer_id, *numbers: producer_id in self.packed and lacks(self, producer_id, *numbers)

    return _replaced(ProducerTable, "lacks_batch_before", only_if_known)


HUNTS = Hunts(
    SCENARIO,
    Hunt(call_the_batches_behind_out_of_order, "I8", faults=("disk_full", "pause")),
    Hunt(let_a_batch_overtake_the_first, "I1", faults=("disk_full", "kill", "pause")),
    seeds_max=60,
)
