"""An image with a tiered partition, whose heads a test advances."""

from __future__ import annotations

from raftkafka.metadata.commands import AlterTopicConfigs, ChangeHead, InitializeCluster
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import SUPPORTED
from raftkafka.model.tiers import TIERED_CONFIG, HeadChange
from tests.unit.metadata.clusters import Cluster


class Tiered(Cluster):
    def __init__(self):
        super().__init__()
        self.apply(InitializeCluster(cluster_id="c", feature_level=SUPPORTED.highest))
        for node_id in (1, 2):
            self.start(node_id)
        self.topic_id = self.create("t", (1, 2), (1, 2), configs={TIERED_CONFIG: "true"})

    @property
    def head(self):
        return self.partition("t").head

    def asking(self, head, **fields):
        return HeadChange(**{"topic_id": self.topic_id, "partition": 0, "leader_epoch": 0, "head": head, **fields})

    def commit(self, head, expect=ErrorCode.NONE, **fields):
        return self.apply(ChangeHead(change=self.asking(head, **fields)), expect=expect)

    def switch(self, value):
        configs = {TIERED_CONFIG: value, "remote.log.delete.on.disable": "true"}
        self.apply(AlterTopicConfigs(topic_id=self.topic_id, configs=configs))
