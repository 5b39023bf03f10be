"""The running cluster, as `rk` on its hosts sees it, and the restart of one node.

Invariant: a node that serves is stopped only after `may-stop` has allowed it.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from raftkafka.operations.deploy.remote.hosts import Host, on_each
from raftkafka.operations.deploy.remote.session import Finished, HostError
from raftkafka.operations.terminal.output import say


class LiveCluster:
    """`wait_s` limits each wait for `may-stop`, and for a node to return. The methods raise HostError."""

    def __init__(self, hosts: Sequence[Host], wait_s: int) -> None:
        self.hosts = hosts
        self._wait_s = wait_s

    def status(self) -> dict[str, Any] | None:
        """The JSON of `rk cluster status`, or None if no node serves."""
        for host in self._serving():
            done = host.rk("cluster", "status", "--json")
            if done.code == 0:
                return dict(json.loads(done.out))
        return None

    def command(self, *words: object, about: Host | None = None) -> None:
        """Run a command of `rk` on a host whose node serves, if possible another one than it is `about`."""
        hosts = sorted(self._serving(), key=lambda host: host is about)
        if not hosts:
            raise HostError(f"no node serves, so rk {words[0]} {words[1]} cannot run")
        _raise_if_failed(hosts[0].rk(*words, show=say if about is None else about.say), words)

    def check(self, *words: object) -> None:
        """Have a command of `rk` make its checks. Its output is shown only if it refuses."""
        done = self._serving()[0].rk(*words, "--dry-run")
        for line in done.out.splitlines() if done.code else ():
            say(line)
        _raise_if_failed(done, words)

    def await_permission(self, host: Host) -> None:
        """Wait until the cluster can spare the node. Another host asks, because this one may have new settings already."""
        on_each(dict.fromkeys([*self.hosts, host]), lambda each: each.look())
        if host.facts.is_running and self._serving():
            self.command("cluster", "may-stop", host.node_id, "--wait", self._wait_s, about=host)

    def restart(self, host: Host) -> None:
        self.await_permission(host)
        self.start(host)
        self.await_ready(host)

    def restart_all(self) -> None:
        """Nodes that do not serve come first and together, because they may need each other for a majority."""
        down = [host for host in self.hosts if not host.facts.is_serving]
        for host in down:
            self.await_permission(host)
            self.start(host)
        on_each([host for host in self.hosts if host in down or not host.facts.is_ready], self.await_ready)
        for host in self.in_restart_order([host for host in self.hosts if host not in down]):
            host.step("remember", host.node_id)
            self.restart(host)

    def start(self, host: Host) -> None:
        host.say(f"{'restarting' if host.facts.is_running else 'starting'} node {host.node_id}")
        host.step("restart", host.node_id, self._wait_s)

    def await_ready(self, host: Host) -> None:
        host.step("wait", host.node_id, self._wait_s, is_shown=True)
        host.look()
        host.say(f"node {host.node_id} is ready")

    def in_restart_order(self, hosts: Sequence[Host]) -> list[Host]:
        """First what an earlier run has left half done. The controller comes last, so that there is one election."""
        controller = (self.status() or {}).get("controller") if len(hosts) > 1 else None
        return sorted(hosts, key=lambda host: (not host.facts.is_outdated, host.node_id == controller))

    def _serving(self) -> list[Host]:
        serving = [host for host in self.hosts if host.facts.is_serving]
        return sorted(serving, key=lambda host: host.facts.is_outdated)


def _raise_if_failed(done: Finished, words: Sequence[object]) -> None:
    if done.code:
        for line in done.details:
            say(line)
        raise HostError(done.reason or f"rk {' '.join(map(str, words))} has ended with {done.code}")
