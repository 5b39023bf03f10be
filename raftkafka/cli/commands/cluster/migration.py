"""What `rk cluster status` shows of a cluster that awaits its migration, and so can describe no partition."""

from __future__ import annotations

from typing import TYPE_CHECKING

from raftkafka.model.frozen import frozen
from raftkafka.operations.terminal.output import as_json, line, printable

if TYPE_CHECKING:
    from raftkafka.model.api.cluster import DescribeClusterResponse


@frozen
class MigrationStatus:
    cluster: DescribeClusterResponse
    waiting_for: str

    def show(self, *, json: bool) -> None:
        cluster = self.cluster
        if json:
            as_json(
                {
                    "cluster_id": cluster.cluster_id,
                    "controller": cluster.controller_id,
                    "feature_level": cluster.feature_level,
                    "healthy": False,
                    "migration": {"waiting_for": self.waiting_for},
                }
            )
            return
        line(f"cluster {cluster.cluster_id}, controller {cluster.controller_id}, feature level {cluster.feature_level}")
        line(f"The cluster serves no client before its migration, which waits for {printable(self.waiting_for)}.")
