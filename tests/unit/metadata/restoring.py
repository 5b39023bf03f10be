"""An image in which a test begins restores."""

from raftkafka.metadata.commands import CreateMirroredTopic, CreateTopic, InitializeCluster, SetRestore
from raftkafka.metadata.links import Mirror
from raftkafka.model.backup import RESTORE_MARK, Restore, RestoreReport, RestoreState
from raftkafka.model.features import SUPPORTED
from tests.unit.metadata.clusters import Cluster


def set_restore(restore_id="first", state=RestoreState.RUNNING):
    fields = {"point": "point", "sealed_source": b"sealed", "topic": "", "new_name": "", "report": RestoreReport()}
    return SetRestore(restore=Restore(restore_id=restore_id, state=state, **fields))


def create_marked(name):
    topic = CreateTopic(name=name, topic_id=name.encode().ljust(16), partitions=((1, 2), (2, 1)), configs={})
    return CreateMirroredTopic(topic=topic, mirror=Mirror(link=RESTORE_MARK, source_topic_id=b"s" * 16))


def new_cluster(*marked, level=SUPPORTED.highest):
    """If topics are `marked`, the restore `first` is running."""
    cluster = Cluster()
    cluster.apply(InitializeCluster(cluster_id="c", feature_level=level))
    for node_id in (1, 2):
        cluster.start(node_id)
    if marked:
        cluster.apply(set_restore(), *map(create_marked, marked))
    return cluster
