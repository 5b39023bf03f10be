"""The size of the cluster, from which the defaults of the internal topics follow."""

from __future__ import annotations

from typing import Final

from raftkafka.metadata.image import Image
from raftkafka.ports.consensus import Consensus
from raftkafka.settings.values import Settings

_KAFKAS_INTERNAL_REPLICAS: Final = 3


def voter_count(settings: Settings, image: Image, consensus: Consensus) -> int:
    """The number of voters, capped at the number of nodes that are not drained or removed.

    The settings lack the voters that were added since, and Raft lacks one whose vote is being replaced, so the larger
    number counts. Without the cap, an internal topic that is first needed after a drain or a removal could not be
    created. Dedicated controllers say nothing about the number of brokers, so Kafka's default applies with them.
    Observers count once there are enough brokers for that default.
    """
    if image.controllers_only():
        return _KAFKAS_INTERNAL_REPLICAS
    voters = {each.node_id for each in consensus.voters()}
    staying = (image.members().keys() | voters) - image.upkeep.leaving
    if len(staying) >= _KAFKAS_INTERNAL_REPLICAS:
        return len(staying)
    return min(max(len(settings.voters), len(voters)), len(staying))
