"""Runs the bundles of `rk deploy` on loopback, without systemd."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

from raftkafka.client import Admin
from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.security import options_of
from tests.support.clusters import Cluster
from tests.support.rk import rk_async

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
