"""A connection above the limits stays only to prove that it comes from a node. The driver does not serve it either."""

from __future__ import annotations

from unittest.mock import patch

import pytest

from raftkafka.listeners.admission import Admission
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetCommitPartition, OffsetCommitTopic
from raftkafka.model.api.fetch import Fetch, FetchPartition
from tests.simulation.streams.clients import Client
from tests.simulation.streams.playing import Play, play
from tests.simulation.streams.scene import Scene


def _connected(scene: Scene, name: str) -> Client:
    client = scene.client(name, is_native=True)
    client.connect(9092)
    client.native(ApiVersions())
    return client


@pytest.mark.parametrize("api", ["Fetch", "OffsetCommit"])
def test_a_client_above_the_limits_is_closed_at_its_first_request(api: str) -> None:
    async def script(scene: Scene) -> None:
        row = FetchPartition(topic_id=scene.cluster.topic_ids["orders"], partition=0, fetch_offset=0)
        topic = OffsetCommitTopic(name="orders", partitions=(OffsetCommitPartition(partition=0, committed_offset=1),))
        commit = OffsetCommit(group_id="simple", topics=(topic,))
        admitted = _connected(scene, "admitted")
        admitted.native(commit)
        admitted.native(Fetch(partitions=(row,), max_wait_ms=0, session_epoch=0))
        with patch.object(Admission, "make_room", return_value=False):
            surplus = _connected(scene, "surplus")
        await scene.tick()
        fetch = Fetch(partitions=(), max_wait_ms=0, session_id=admitted.events[-1].shown.session_id, session_epoch=1)
        surplus.native(fetch if api == "Fetch" else commit)

    events = play(Play(script=script)).events["surplus"]
    assert [each.api for each in events] == ["ApiVersions", "closed"]
