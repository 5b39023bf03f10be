"""Hosts that only record what a run does to them. tests/deployment/machines has real ones."""

from __future__ import annotations

import hashlib
import json
from dataclasses import replace

from raftkafka.operations.deploy.cluster import Cluster, Node
from raftkafka.operations.deploy.remote.hosts import Facts, Host
from raftkafka.operations.deploy.remote.plan import Work
from raftkafka.operations.deploy.remote.session import Finished, HostError

SERVING = {"is_running": True, "is_serving": True, "is_ready": True, "is_outdated": False, "has_fallback": False}
DOWN = {**dict.fromkeys(SERVING, False), "running_build": ""}
EMPTY = {**DOWN, "record": {}, "files": {}, "has_data": False}
_USUAL = Facts(
    record={"deployment": "shop", "revision": 1, "node_id": 1},
    files={"cluster.secret": b"old"},
    own_keys=(),
    has_data=True,
    may_found=False,
    lacks_share=False,
    further_nodes=(),
    user_id=592,
    earlier_store_secrets=(),
    build="1",
    builds=("1",),
    running_build="1",
    **SERVING,
)


class Site:
    """`events` are like `restart 2`. An event in `failing` fails. Node 1 is the controller."""

    def __init__(self, count=3):
        self.events, self.failing = [], set()
        self.hosts = [FakeHost(self, number) for number in range(1, count + 1)]
        nodes = [Node(node_id=each.node_id, host=each.name, votes=each.node_id <= 3) for each in self.hosts]
        self.cluster = Cluster(deployment="shop", revision=1, founded=True, nodes=tuple(nodes), settings={})
        self.brokers, self.voters = [1, 2, 3], [1, 2, 3]

    def happen(self, event):
        self.events.append(event)
        if event in self.failing:
            raise HostError(event)

    def works(self, *, restarts=True, files=("server.properties",)):
        unused = {"options": (), "bundle": {}, "build": "1", "keys": ()}
        pairs = zip(self.hosts, self.cluster.nodes, strict=True)
        return [Work(host=host, node=node, files=files, restarts=restarts, **unused) for host, node in pairs]


class FakeHost(Host):
    def __init__(self, site, node_id):
        self.site, self.node_id, self.name, self.facts = site, node_id, f"host-{node_id}", _USUAL
        self.session, self._given, self.program = self, {}, "rk"

    def change(self, **facts):
        self.facts = replace(self.facts, **facts)

    def look(self):
        pass

    def put(self, files, directory):
        self._given = dict(files)

    def install_script(self, *words):
        self.site.happen(f"install {self.node_id}")

    def step(self, name, *words, is_shown=False):
        self.site.happen(f"{name} {self.node_id}")
        if name == "wait":
            self.change(**SERVING)
        elif name == "lacks-share":
            self.change(lacks_share=True)
        elif name == "set-secrets":
            digest = hashlib.sha256(self._given.pop("new")).hexdigest().encode()
            self.change(files={**self._given, "cluster.secret.rotation": digest}, is_outdated=True)
        elif name == "end-rotation":
            self.change(files={"cluster.secret": self.facts.files["cluster.secret"]})

    def rk(self, _, command, *words, show=None):
        site = self.site
        if command == "status":
            ids = {"brokers": site.brokers, "voters": site.voters}
            status = {"controller": 1, **{key: [{"node_id": each} for each in value] for key, value in ids.items()}}
            return Finished(code=0, out=json.dumps(status), reason="")
        site.events.append(event := f"{command} {words[0]}")
        return Finished(code=int(event in site.failing), out="", reason=event)
