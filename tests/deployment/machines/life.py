"""The later life of a deployed cluster: each change of the manual, and the runs that go wrong.

From `start_load` to `end_load`, an application writes and reads without a pause. repairs.py has the troubles of
builds, and upgrade.py the upgrade.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from typing import Final

from tests.deployment.machines import logins
from tests.deployment.machines.obstacles import until_none
from tests.deployment.machines.repairs import PACKAGE, Repairs
from tests.deployment.machines.site import ADMIN, NODES, host_name, shell, side_by_side
from tests.deployment.machines.story import NOTHING_TO_DO
from tests.deployment.systemd.machine import Machine

SECTIONS: Final = (
    "Install",
    "Change a setting",
    "Restart all nodes",
    "Renew the certificates",
    "Change the cluster secret",
    "Add or remove a host",
    "Replace a machine",
    "Upgrade",
    "Recover from the loss of all machines",
    "The directory",
)
"""The sections of the manual that the stories run."""
LASTING_RISK: Final = 4
"""The exit code of `may-stop` if waiting cannot help."""


class Life(Repairs):
    def chapters(self) -> list[Callable[[], None]]:
        first = [self.install, self.use, self.reboot, self.console, self.quiet, self.alerts, self.start_load]
        changes = [self.settings, self.renewal, self.wrong_renewal, self.rotation, self.registry, self.growth]
        troubles = [self.refusals, self.failing_node, self.replacement]
        operators = [self.second_operator, self.older_secrets, self.forgotten_prometheus, self.lost_directory]
        return [*first, *changes, *troubles, *operators, self.full_console, self.end_load, self.loss_of_all_data]

    def quiet(self) -> None:
        self._monitoring.wait_until_quiet(len(NODES))
        assert self._monitoring.ever_fired() == set()

    def start_load(self) -> None:
        assert "start" in self._admin.run("rk deploy --install")
        self._admin.wait_until_healthy()
        self._monitoring.wait_until_quiet(len(NODES))
        self._application.start()

    def settings(self) -> None:
        self._admin.follow(self._manual["Change a setting"])
        assert [each["rack"] for each in self._admin.status()["brokers"]] == ["east", "west", "north"]
        self._assert_setting("log.retention.hours", "720")
        before = self._admin.processes()
        self._admin.run(f"rk deploy --install --set-on {host_name(2)} num.io.threads=4")
        assert [node for node, process in self._admin.processes().items() if process != before[node]] == [2]
        self._assert_whole()

    def renewal(self) -> None:
        certificates = {node: self._admin.certificates(node) for node in NODES}
        processes = self._admin.processes()
        self._admin.follow(self._manual["Renew the certificates"])
        for node in NODES:
            until_none(lambda node=node: self._admin.certificates(node) & certificates[node], "a new certificate")
        assert self._admin.processes() == processes
        self._assert_whole()

    def wrong_renewal(self) -> None:
        """install.sh would refuse these files, so they are put in place by hand."""
        host, keystore = self._site.hosts[2], "/etc/raftkafka/node-2.pem"
        certificates, processes = self._admin.certificates(2), self._admin.processes()
        shell(host, f"cp -p {keystore} working.pem")
        shell(host, f"rk certs node node-2 {host.name} --dir another-authority")
        host.path("/root/another-host.pem").write_text(self._admin.read(f"{host_name(1)}/node-1.pem"))
        for wrong in (
            "-g raftkafka -m 640 another-authority/node-2.pem",
            "-g raftkafka -m 640 another-host.pem",
            "-g root -m 600 working.pem",
        ):
            shell(host, f"install {wrong} {keystore}.new && mv {keystore}.new {keystore}")
            until_none(lambda: keystore not in str(self._admin.status().get("risks")), "the health names the file")
            assert not self._admin.status()["healthy"]
            assert keystore in self._admin.run("rk cluster may-stop 2", code=LASTING_RISK)
            assert self._admin.certificates(2) == certificates
            self._application.assert_writes()
            shell(host, f"cp -p working.pem {keystore}.new && mv {keystore}.new {keystore}")
            self._assert_whole()
        self._admin.run("rk cluster may-stop 2")
        assert self._admin.processes() == processes

    def rotation(self) -> None:
        old = self._admin.read("secrets/cluster.secret")
        [command] = self._manual["Change the cluster secret"]
        self._admin.kill_after(command, lambda line: "round 2" in line)
        self._admin.run("rk deploy --install")
        assert self._admin.read("secrets/cluster.secret") != old
        for host in self._site.hosts.values():
            assert shell(host, "ls /etc/raftkafka | grep cluster.secret") == "cluster.secret\n"
        self._assert_no_stray_secret()
        self._assert_whole()

    def registry(self) -> None:
        self._admin.run("rk deploy --install --registry")
        self._assert_whole()
        self._admin.run("""echo 'syntax = "proto3"; message Payment { int64 id = 1; }' > payment.proto""")
        self._admin.run("rk schema register payments-value payment.proto")
        login = '--cacert cluster/certs/ca.pem --user "admin:$(cat cluster/secrets/admin.password)"'
        assert "payments-value" in self._admin.run(f"curl -sSf {login} https://{host_name(1)}:8081/subjects")

    def growth(self) -> None:
        add, remove = self._manual["Add or remove a host"]
        fourth, processes = self._site.provide(4), self._admin.processes()
        logins.hurry_compiler(fourth)
        self._admin.run(f"mkdir modules && mv {PACKAGE}/record/*.so modules")  # as for another kind of host
        assert "compiling " in self._admin.run(add)
        assert {each["state"] for each in self._admin.status()["compiled_code"]} == {"complete"}
        assert self._admin.processes() == {**processes, 4: self._admin.processes()[4]}
        until_none(lambda: not list(fourth.path("/var/lib/raftkafka/node-4").glob("sales-*")), "it gets partitions")
        self._assert_whole()
        self._monitoring.wait_until_scraping(4)

        self._admin.run(remove)
        del self._site.hosts[4]
        assert shell(fourth, "ls /etc/raftkafka /opt | grep -E 'secret|node-4|logins|raftkafka$' || true") == ""
        self._assert_whole()
        self._monitoring.wait_until_scraping(3)
        self._admin.run(f"mv modules/* {PACKAGE}/record")

    def refusals(self) -> None:
        description, processes = self._admin.read("cluster.json"), self._admin.processes()
        for host in self._site.hosts.values():
            shell(host, "mkdir /srv/larger")
        assert "behind" in self._admin.run("rk deploy --install --set log.dirs=/srv/larger", code=1)
        assert "has some" in self._admin.run("rk deploy --install --found-again", code=1)
        assert "--recover" in self._admin.run(f"{self._manual['Install'][0]} --out another", code=1)
        assert "num.partitions" in self._admin.run("rk deploy --install --dry-run --set num.partitions=2")
        assert (self._admin.read("cluster.json"), self._admin.processes()) == (description, processes)

    def failing_node(self) -> None:
        """Only its start shows that the port is taken."""
        before = self._admin.processes()
        said = self._admin.run("rk deploy --install --set schema.registry.listener=HTTPS://:22", code=1)
        assert "does not start" in said
        assert "It serves again" in said
        assert sum(process != before[node] for node, process in self._admin.processes().items()) == 1
        self._application.assert_writes()
        self._admin.run("rk deploy --install --registry")
        assert sum(process != before[node] for node, process in self._admin.processes().items()) == 1
        self._assert_whole()

    def replacement(self) -> None:
        """The host dies during a run, and the next run still changes nothing."""
        self._site.lose(3)
        processes = self._admin.processes()
        assert host_name(3) in self._admin.run("rk deploy --install --set log.retention.hours=900", code=1)
        assert self._admin.processes() == processes
        self._application.assert_writes()
        self._site.provide(3)
        self._admin.follow(self._manual["Replace a machine"])
        assert self._admin.status()["brokers"][2]["rack"] == "north"
        self._assert_whole()

    def second_operator(self) -> None:
        git = "git -c user.name=a -c user.email=a@example.com -C"
        self._admin.run(f"{git} cluster init -q && {git} cluster add . && {git} cluster commit -qm Deploy")
        self._admin.run("git clone -q cluster clone")
        assert NOTHING_TO_DO in self._admin.run("rk deploy --install --dry-run --out clone")
        plan = self._admin.run("rk deploy --install --dry-run --out clone --set num.partitions=2")
        assert plan.count("  settings num.partitions; restart\n") == len(NODES)
        assert "prometheus.password are missing" in self._admin.run("rk deploy --install --out clone", code=1)
        self._admin.run("cp -r cluster/secrets clone/")
        # This operator works in a checkout of the same release.
        assert NOTHING_TO_DO in self._admin.run(f"{sys.prefix}/bin/rk deploy --install --out clone")
        self._admin.run(f"rk deploy --install --out clone --set-on {host_name(2)} num.io.threads=")
        assert "git pull" in self._admin.run("rk deploy --install", code=1)
        self._admin.run(f"{git} clone commit -qam Change && {git} cluster pull -q ../clone")
        self._assert_whole()

    def older_secrets(self) -> None:
        """The clone keeps the previous password of Prometheus."""
        self._admin.run("echo another-password > cluster/secrets/prometheus.password")
        assert "user set prometheus" in self._admin.run("rk deploy --install", code=1)
        self._admin.run("rk user set prometheus --password-file cluster/secrets/prometheus.password")
        assert "Prometheus scrapes 3 nodes" in self._admin.run("rk deploy --install")
        assert "refuses the password in clone/" in self._admin.run("rk deploy --install --out clone", code=1)
        self._assert_whole()

    def forgotten_prometheus(self) -> None:
        self._admin.run("rk deploy --install --prometheus ''")
        self._admin.run("grep -r raftkafka /etc/prometheus/prometheus.yml", code=1)
        self._admin.run("test ! -e /etc/prometheus/raftkafka && systemctl restart prometheus")
        assert "Prometheus scrapes 3 nodes" in self._admin.run("rk deploy --install --prometheus localhost")

    def lost_directory(self) -> None:
        self._admin.run("mv cluster lost")
        self._admin.follow(self._manual["The directory"])
        lost = json.loads(self._site.admin.path("/root/lost/cluster.json").read_text())
        assert json.loads(self._admin.read("cluster.json")) == lost
        self._admin.run("cp lost/secrets/admin.password cluster/secrets/ && cp lost/certs/ca-key.pem cluster/certs/")
        assert NOTHING_TO_DO in self._admin.run("rk deploy --install")
        self._assert_whole()

    def full_console(self) -> None:
        """With a link, a schema and a running group, every page has something to show."""
        source = f"{ADMIN}:9092"
        settings = f"listeners=PLAINTEXT://{source}\nallow.insecure.listeners=true\nlog.dirs=/root/source\n"
        self._site.admin.path("/root/source.properties").write_text(settings)
        self._admin.run("systemd-run --quiet --service-type=notify rk broker /root/source.properties")
        shell(self._site.admin, f"rk topic create shipments --bootstrap-server {source}")
        self._admin.run(f"rk link create old --from {source} --no-acls")
        self._tour(list(self._site.hosts), group="invoices", link="old", subject="payments-value")

    def end_load(self) -> None:
        self._application.finish()
        self._assert_receipts()
        # The story has stopped the controller many times within ten minutes.
        self._monitoring.wait_until_quiet(len(self._site.hosts), but_for="RaftKafkaElectionStorm")

    def loss_of_all_data(self) -> None:
        hosts, first = self._site.hosts, self._admin.status()["cluster_id"]
        side_by_side(
            lambda host: shell(host, "systemctl stop 'raftkafka@*' && rm -r /var/lib/raftkafka/*"), hosts.values()
        )
        side_by_side(Machine.reboot, hosts.values())
        waits = "connected to 2 of 2 other voters (this node has no data"
        for node, host in hosts.items():
            show = ("systemctl", "show", "--value", "--property=StatusText", f"raftkafka@{node}")
            until_none(lambda host=host, show=show: waits not in host.run(*show).stdout, "the node founds no cluster")
        assert "--found-again" in self._admin.run("rk deploy --install", code=1)
        self._admin.follow(self._manual["Recover from the loss of all machines"])
        self._admin.wait_until_healthy()
        assert self._admin.status()["cluster_id"] != first
