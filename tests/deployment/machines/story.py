"""The first day of a secured cluster on three machines, by the commands of its manual. Every step is asserted.

No write may fail, and the topic must hold exactly the acknowledged records. After each step, a new producer writes too,
because established connections survive a bad certificate.

The test ignores the alerts on stalls and slow syncs, which a busy machine causes. At the end of `life`, it also ignores
the election storm that its own restarts cause.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable
from typing import Final

from tests.deployment.machines import logins, manual
from tests.deployment.machines.administrator import Administrator
from tests.deployment.machines.monitoring import Monitoring
from tests.deployment.machines.site import COMMAND_S, NODES, Site, host_name, shell

RECEIPTS: Final = "seq -f 'receipt %04.0f' 1000"
NOTHING_TO_DO: Final = "Nothing to do"


class Story:
    """It hurries Prometheus, and ends with a stopped node."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._manual = manual.sections()
        self._admin = Administrator(site)
        self._monitoring = Monitoring(site.admin)

    def chapters(self) -> list[Callable[[], None]]:
        return [self.install, self.use, self.reboot, self.console, self._monitoring.hurry, self.alerts]

    def install(self) -> None:
        self._admin.install_by_readme()
        self._monitoring.start()
        logins.remove_ensurepip(self._site.hosts[1])
        shell(self._site.hosts[3], "systemctl mask --quiet --now dbus.socket dbus.service")  # a server may lack it
        for host in self._site.hosts.values():
            logins.remove_compiler(host)
        self._admin.follow(self._manual["Install"])
        assert "two books" in self._admin.run("rk consume orders --from-beginning --until-end")
        for node, host in self._site.hosts.items():
            installed = host.path(f"/etc/raftkafka/server-{node}.properties").read_text()
            assert installed == self._admin.read(f"{host.name}/server-{node}.properties")
        assert {each["state"] for each in self._admin.status()["compiled_code"]} == {"complete"}
        self._assert_no_stray_secret()
        self._assert_nothing_to_do()

    def use(self) -> None:
        self._admin.wait_until_healthy()
        self._admin.run("rk topic create receipts --partitions 6")
        self._admin.run(f"{RECEIPTS} | rk produce receipts")
        self._admin.run("rk consume receipts --group billing --from-beginning --max-messages 900 | wc -l")

    def reboot(self) -> None:
        self._admin.reboot_all()
        self._assert_receipts()

    def console(self) -> None:
        # Chromium trusts the cluster's authority through a policy, and checks the names as usual.
        authority = "".join(line for line in self._admin.read("certs/ca.pem").splitlines() if "-----" not in line)
        policy = self._site.admin.path("/etc/chromium/policies/managed/authority.json")
        policy.parent.mkdir(parents=True, exist_ok=True)
        policy.write_text(json.dumps({"CACertificates": [authority]}))
        self._tour([1], group="billing")

    def alerts(self) -> None:
        host = self._site.hosts[2]
        self._monitoring.wait_until_quiet(len(NODES))
        shell(host, "systemctl stop raftkafka@2")
        self._monitoring.wait_until_down(host.name)

    def _assert_nothing_to_do(self) -> None:
        processes = self._admin.processes()
        assert NOTHING_TO_DO in self._admin.run("rk deploy --install")
        assert self._admin.processes() == processes

    def _assert_no_stray_secret(self) -> None:
        secret = self._admin.read("secrets/cluster.secret").strip()
        places = ("/etc/raftkafka", "/run", "/tmp", "/var/tmp", "/var/log", f"/home/{logins.USER}")
        for host in self._site.hosts.values():
            holders = host.run("grep", "-rlsF", "-D", "skip", "--exclude-dir=host", secret, *places, check=False)
            assert holders.stdout.split() == ["/etc/raftkafka/cluster.secret"], holders.stdout

    def _tour(self, nodes: list[int], *, group: str, link: str | None = None, subject: str | None = None) -> None:
        names = {
            "/brokers/:id": "2",
            "/topics/:topic": "receipts",
            "/groups/:group": group,
            "/links/:link": link,
            "/schemas/:subject": subject,
            "/schemas/ids/:id": subject and "1",
            "/runbooks/:name": "node-down",
        }
        urls = [f"https://{host_name(node)}:9644/" for node in nodes]
        tour = self._site.program("console", "admin", "receipt ", json.dumps(names), *urls)
        subprocess.run(tour, input=self._admin.read("secrets/admin.password"), text=True, timeout=COMMAND_S, check=True)

    def _assert_receipts(self) -> None:
        self._admin.run(f"rk consume receipts --from-beginning --until-end | sort | cmp - <({RECEIPTS})")
