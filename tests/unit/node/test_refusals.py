"""Which startup failures are blamed on the settings, using the errors that a node's components really raise."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.metadata.decide.brokers import decide_register, exceeded_limit
from raftkafka.metadata.image import Image
from raftkafka.model.api.broker_lifecycle import BrokerRegistration, BrokerRegistrationResponse, ListenerEndpoint
from raftkafka.model.errors import ConfigurationError, RaftKafkaError, StartupError, StorageError, UnfitSettingsError
from raftkafka.model.ids import DirectoryId, NodeId
from raftkafka.node.refusals import blames_settings
from raftkafka.storage.directory.identity import DirectoryIdentity
from raftkafka.storage.directory.opening import open_state

NEW = DirectoryId(b"0123456789abcdef")


@pytest.mark.parametrize(("cluster_id", "broker_id"), [("ours", 2), ("theirs", 1)])
def test_a_directory_of_another_broker_or_cluster(tmp_path: Path, cluster_id: str, broker_id: int) -> None:
    open_state(OsDisk(), str(tmp_path), DirectoryIdentity(cluster_id="ours", broker_id=NodeId(1), directory_id=NEW))
    with pytest.raises(StartupError) as caught:
        open_state(
            OsDisk(), str(tmp_path), DirectoryIdentity(cluster_id=cluster_id, broker_id=broker_id, directory_id=NEW)
        )
    assert blames_settings(caught.value)


async def test_a_directory_in_use(tmp_path: Path) -> None:
    lock = OsDisk().lock(f"{tmp_path}/.lock")
    with pytest.raises(StartupError) as caught:
        OsDisk().lock(f"{tmp_path}/.lock")
    lock.release()
    assert not blames_settings(caught.value)


@pytest.mark.parametrize(
    ("facts", "blamed"),
    [
        ({"rack": "r" * 300}, True),
        ({"listeners": ()}, True),
        ({"directories": (NEW,) * 1_000}, True),
        ({"feature_level_min": 98, "feature_level_max": 99}, False),
    ],
)
def test_a_registration_that_no_cluster_takes(facts: dict[str, Any], blamed: bool) -> None:
    request = BrokerRegistration(
        broker_id=NodeId(1),
        cluster_id="c",
        incarnation_id=bytes(16),
        listeners=(ListenerEndpoint(name="PLAINTEXT", host="h", port=1),),
        rack=None,
    )
    image = replace(Image.empty(), cluster_id="c", feature_level=1)
    answer = decide_register(image, replace(request, **facts), alive=False).respond(image)
    assert isinstance(answer, BrokerRegistrationResponse)
    assert answer.error_message
    assert exceeded_limit(replace(request, **facts)) == (answer.error_message if blamed else None)


def caused(error: RaftKafkaError, cause: Exception) -> RaftKafkaError:
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("error", "blamed"),
    [
        (ConfigurationError("server.properties:1: unknown key 'a'"), True),
        (UnfitSettingsError("the cluster refuses this broker: broker 1 belongs to cluster a, this is cluster b"), True),
        (StartupError("the cluster refuses this broker: broker id 1 is in use by the broker at b:9092"), False),
        (caused(StartupError("cannot listen on localhost:80"), PermissionError(13, "Permission denied")), True),
        (caused(StartupError("cannot listen on 10.0.0.1:9092"), OSError(99, "Cannot assign address")), False),
        (caused(StartupError("the log directory /a cannot be used"), StorageError("Permission denied")), False),
    ],
)
def test_other_refusals(error: RaftKafkaError, blamed: bool) -> None:
    assert blames_settings(error) is blamed
