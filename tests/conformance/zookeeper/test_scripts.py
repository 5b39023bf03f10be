"""The scripts' ZooKeeper client also works with a real ZooKeeper."""

from __future__ import annotations

from pathlib import Path

import pytest

from raftkafka.operations.kafka_scripts.zookeeper.session import Client, NodeExistsError, ZookeeperError
from tests.conformance.zookeeper.real import MISSING, real_zookeeper

pytestmark = pytest.mark.skipif(MISSING is not None, reason=MISSING or "")


def test_what_the_scripts_do(tmp_path: Path) -> None:
    with real_zookeeper(tmp_path) as address:
        host, _, port = address.rpartition(":")
        server = (host, int(port))
        with Client.connect([server], chroot="", timeout_s=60) as client:
            client.create("/kafka/config/topics/t", b"{}", makepath=True)
            with pytest.raises(NodeExistsError):
                client.create("/kafka", b"")
        with Client.connect([server], chroot="/kafka", timeout_s=60) as client:
            data, stat = client.get("/config/topics/t")
            assert data == b"{}"
            client.set("/config/topics/t", b"[]", version=stat.version)
            with pytest.raises(ZookeeperError, match="BadVersion"):
                client.set("/config/topics/t", b"", version=stat.version)
            client.create("/config/changes/config_change_", b"", sequence=True, makepath=True)
            assert client.get_children("/config/changes") == ("config_change_0000000000",)
            assert not client.exists("/brokers")
