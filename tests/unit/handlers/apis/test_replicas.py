"""DescribeReplicas: the folders that a working replica names."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

from raftkafka.handlers.apis import replicas
from raftkafka.model.api.replicas import FOLDER_SEPARATOR, DescribeReplicas, ReplicasOf
from raftkafka.model.context import RequestContext
from raftkafka.storage.replica.epochs import EpochHistory

TOPIC_ID = bytes(16)
MANY = [f"/a/t-0.{number}-stray" for number in range(replicas.KEPT_LOGS_MAX + 1)]


def services(isr):
    held = SimpleNamespace(
        offline=None,
        topic="t",
        space=SimpleNamespace(disk=None),
        earliest_offset=0,
        log=SimpleNamespace(log_end_offset=9, epochs=EpochHistory()),
    )
    state = SimpleNamespace(replicas=(1, 2), isr=isr)
    return SimpleNamespace(
        settings=SimpleNamespace(node_id=2, log_dirs=[Path("/a"), Path("/b")]),
        store=SimpleNamespace(image=SimpleNamespace(partition=lambda key: state)),
        replicas=SimpleNamespace(get=lambda key: held, has_hung_disk=False),
        log_dirs=SimpleNamespace(found=SimpleNamespace(path_of=lambda key, topic: "/b/t-0")),
        is_current=lambda: True,
        peers=None,
    )


@pytest.mark.parametrize(
    ("isr", "kept", "folders"),
    [
        ((1,), [], ["/b/t-0"]),
        ((1,), ["/a/t-0.0-stray"], ["/b/t-0", "/a/t-0.0-stray"]),
        ((), ["/a/t-0.0-stray", "/b/t-0.0-stray"], ["/b/t-0", "/a/t-0.0-stray", "/b/t-0.0-stray"]),
        ((1,), MANY, ["/b/t-0", *MANY[1:]]),
        ((1, 2), ["/a/t-0.0-stray"], [""]),
    ],
)
async def test_a_replica_that_is_out_of_sync_names_its_log_and_then_those_it_keeps(monkeypatch, isr, kept, folders):
    def kept_logs(disk, directory):
        return {(TOPIC_ID, 0): [each for each in kept if each.startswith(directory)]}

    monkeypatch.setattr(replicas, "kept_logs", kept_logs)
    describe = replicas.routes(services(isr))[DescribeReplicas]
    request = DescribeReplicas(partitions=(ReplicasOf(topic_id=TOPIC_ID, partition=0),))
    (row,) = (await describe(RequestContext(listener="PLAINTEXT", client_address="test"), request)).replicas
    assert row.path.split(FOLDER_SEPARATOR) == folders
