"""Nodes run from the bundles of `rk deploy`, on loopback and without systemd, and get their first logins once."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import re
import shutil
import ssl
import urllib.request
from pathlib import Path

import pytest

from raftkafka.cli.main import main
from raftkafka.client import Admin
from raftkafka.model.errors import ApiError
from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.security import options_of
from tests.support.clusters import Cluster
from tests.support.rk import rk_async
from tests.support.waiting import PATIENCE_S, eventually

HOSTS = ("127.0.0.1", "127.0.0.2", "127.0.0.3")


class Deployed:
    """Nodes that start from bundles. Only the paths and the ports of the bundles are changed."""

    def __init__(self, directory: Path) -> None:
        self.cluster = Cluster(directory, 3, {})
        self.out, self.ports = directory / "out", self.cluster.place(1).ports

    def start_from(self, host: str, node_id: int) -> None:
        bundle, place = self.out / host, self.cluster.place(node_id)
        text = (bundle / f"server-{node_id}.properties").read_text()
        ports = dict(zip(("9092", "9093", "9644"), self.ports, strict=True))
        text = re.sub(r":(9092|9093|9644)\b", lambda found: f":{ports[found[1]]}", text)
        text = text.replace(f"/var/lib/raftkafka/node-{node_id}", str(place.directory))
        place.properties.write_text(text.replace("/etc/raftkafka", str(bundle)))
        shutil.copy(bundle / "logins.json", place.properties.parent)
        self.cluster.start(node_id)

    async def offer_logins(self, node_id: int) -> str:
        return (await rk_async("deploy", "--create-logins", self.cluster.place(node_id).properties)).stderr

    def client(self, **login: str) -> Admin:
        options = {**options_of(read_file(str(self.out / "admin.properties"))), **login}
        return Admin(f"{HOSTS[0]}:{self.ports.client}", **options)


def metrics(deployed: Deployed, password: str) -> str:
    login = base64.b64encode(f"prometheus:{password}".encode()).decode()
    request = urllib.request.Request(f"https://{HOSTS[0]}:{deployed.ports.http}/metrics")
    request.add_header("Authorization", f"Basic {login}")
    context = ssl.create_default_context(cafile=deployed.out / "prometheus/ca.pem")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    with opener.open(request, timeout=PATIENCE_S) as answer:
        return answer.read().decode()


async def test_the_logins_come_once_and_a_machine_with_another_name_gets_the_vote(tmp_path):
    deployed = Deployed(tmp_path)
    with contextlib.closing(deployed.cluster) as cluster:
        assert main(["deploy", *HOSTS, "--out", str(deployed.out)]) == 0
        for node_id, host in enumerate(HOSTS, start=1):
            deployed.start_from(host, node_id)
        assert "can log in" in await deployed.offer_logins(1)

        password = (deployed.out / "prometheus/password").read_text().strip()
        assert "raftkafka_build_info" in await asyncio.to_thread(metrics, deployed, password)
        async with deployed.client(sasl_plain_username="prometheus", sasl_plain_password=password) as looking:
            with pytest.raises(ApiError, match="AUTHORIZATION_FAILED"):
                await looking.delete_user("admin")

        async with deployed.client() as admin:

            async def has_three_votes() -> bool:
                quorum = await admin.describe_quorum()
                return [each.connected for each in quorum.voters] == [True] * 3 and not quorum.observers

            await eventually(has_three_votes, "all voters are connected")
            await admin.delete_user("prometheus")
            cluster.kill(3)
            shutil.rmtree(cluster.place(3).directory)
            assert main(["deploy", *HOSTS[:2], "127.0.0.4", "--replace", HOSTS[2], "--out", str(deployed.out)]) == 0
            deployed.start_from("127.0.0.4", 3)
            assert "can log in" not in await deployed.offer_logins(3)
            await eventually(has_three_votes, "the new machine has the vote")
            assert [each.host for each in (await admin.describe_cluster()).brokers] == [*HOSTS[:2], "127.0.0.4"]
            assert [each.user for each in await admin.describe_user_scram_credentials()] == ["admin"]
