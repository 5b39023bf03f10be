"""Follows `object.store.takeover`, which `rk cluster take-over-store` sets for the cluster, or an operator in a file.

Invariants: an order takes nothing from a cluster that still replaces its token. A cluster-wide order stays until the
backup has looked for its objects and written a restore point, because the order tells a new controller to look (O12).

An order in a file needs no restart for its removal, because it fits only one token.
"""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.metadata.commands import AlterBrokerConfigs
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.model.takeover import CONFIG
from raftkafka.services.object_store.ownership import UNCONFIRMED, Owner
from raftkafka.settings.values import ObjectStoreSettings


class TakeoverOrders:
    """The order that applies on one node."""

    def __init__(self, owner: Owner, settings: ObjectStoreSettings) -> None:
        self._owner = owner
        self._of_file = settings.takeover
        self._has_backup = settings.backup_enable
        self._of_cluster = ""
        self.were_given = bool(settings.takeover)
        """Whether there has been an order since this node's start. One that was withdrawn may have been carried out."""
        self.is_backup_checked: Callable[[], bool] = lambda: False
        """The backup sets this function. It tells whether a restore point has followed its check of the store."""

    @property
    def current(self) -> str:
        """`adopt:TOKEN`, `keep:TOKEN` or an empty text."""
        return self._of_cluster or self._of_file

    @property
    def is_pending(self) -> bool:
        """Whether a command waits for the end of its order."""
        return bool(self._of_cluster)

    def note(self, image: Image) -> bool:
        """Follow the metadata. True if the order has changed."""
        order = _order_in(image)
        if order == self._of_cluster:
            return False
        self._of_cluster = order
        self.were_given = True
        self._owner.follow_order(self.current)
        return True

    def is_due(self) -> bool:
        """Whether the controller may carry out the order now."""
        owner = self._owner
        if not self.current or owner.why_not() in (None, UNCONFIRMED):
            return False
        token = owner.watch.token
        # No other cluster stands behind a missing token, or behind an earlier one of this cluster.
        return token is not None and (not token or owner.advice.is_own(token) or owner.watch.is_quiet)

    async def finish(self) -> None:
        """After a renewal of the claim, delete the cluster-wide order if it has served. Raises as `Owner.commit`."""
        if self.is_pending and (not self._has_backup or self.is_backup_checked()):
            await self._owner.commit(AlterBrokerConfigs(node_id=ALL_BROKERS, configs={CONFIG: None}))


def _order_in(image: Image) -> str:
    return image.broker_configs.get(ALL_BROKERS, {}).get(CONFIG, "")
