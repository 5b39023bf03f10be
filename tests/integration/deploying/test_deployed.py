"""Nodes run from the bundles of `rk deploy`, on loopback and without systemd, and get their first logins once."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import shutil
import ssl
import urllib.request

import pytest

from raftkafka.cli.main import main
from raftkafka.model.errors import ApiError
from tests.integration.deploying.deployed import HOSTS, Deployed
from tests.support.waiting import PATIENCE_S, eventually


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
