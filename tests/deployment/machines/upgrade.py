"""An upgrade from an earlier release under load, by the commands of the manual.

The earlier release creates the cluster, at its own feature level, so this story needs a cluster of its own. That cluster
runs on the distribution's Python, which is too old for this release.
"""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from pathlib import Path

from raftkafka.model.features import SUPPORTED
from tests.deployment.machines import manual
from tests.deployment.machines.administrator import Administrator, unpack
from tests.deployment.machines.application import Application
from tests.deployment.machines.obstacles import until_none
from tests.deployment.machines.site import NODES, Site, host_name, shell, side_by_side
from tests.deployment.systemd.archive import make_archive
from tests.deployment.systemd.machine import PYTHON_LINK
from tests.support.release import PREVIOUS_RELEASE, check_out
from tests.support.service_python import PYTHON

WRITE_BUNDLES = f"rk deploy {' '.join(map(host_name, NODES))} --out cluster"
OLD_PYTHON = "/usr/bin/python3"


def previous_archive(scratch: Path) -> Path:
    scratch.mkdir()
    check_out(PREVIOUS_RELEASE, scratch / "checkout")
    subprocess.run([OLD_PYTHON, "-m", "venv", scratch / "venv"], check=True)
    return make_archive(scratch, scratch / "checkout", scratch / "venv/bin/python")


class Upgrade:
    def __init__(self, site: Site, archive: Path, previous: Path) -> None:
        self._site = site
        self._archive = archive
        self._previous = previous
        self._manual = manual.sections()
        self._admin = Administrator(site)
        self._application = Application(site, self._admin)

    def chapters(self) -> list[Callable[[], None]]:
        return [self.previous_release, self.refusal, self.upgrade, self.finalize, self.bundles, self.reboot]

    def previous_release(self) -> None:
        self._install_previous()
        self._admin.follow(["export RK_COMMAND_CONFIG=$PWD/cluster/admin.properties"])
        self._admin.wait_until_healthy()
        self._application.start()

    def refusal(self) -> None:
        """One host lacks the new Python, so no host changes."""
        host, before = self._site.hosts[NODES[-1]], self._state()
        paths = " ".join({PYTHON_LINK, str(PYTHON)})
        shell(host, f"for each in {paths}; do mv $each $each.away; done")
        unpack(self._archive, host, "refused")
        for said in (self._admin.run("rk deploy --install", code=1), shell(host, "refused/install.sh", code=1)):
            assert "3.15 or newer is needed: " in said.splitlines()[-1]
        assert self._state() == before
        shell(host, f"for each in {paths}; do mv $each.away $each; done")

    def upgrade(self) -> None:
        assert self._running_pythons() == {Path(OLD_PYTHON).resolve()}
        assert self._running_versions() == {_version(self._previous)}
        level = self._admin.status()["feature_level"]
        self._admin.follow(self._manual["Upgrade"])
        assert self._admin.status()["feature_level"] == level
        self._admin.wait_until_healthy()
        self._application.assert_writes()
        assert self._running_versions() == {_version(self._archive)}
        assert self._running_pythons() == {PYTHON}

    def finalize(self) -> None:
        self._admin.run("rk cluster upgrade")
        until_none(
            lambda: self._admin.status().get("feature_level") != SUPPORTED.highest, "the feature level is the newest"
        )
        self._application.assert_writes()

    def bundles(self) -> None:
        """A renewal without SSH, with the script of the archive."""
        self._admin.run("rk deploy --renew")
        for node, host in self._site.hosts.items():
            unpack(self._archive, host)
            self._admin.install_by_hand(node, "deploy/install.sh")
        self._admin.wait_until_healthy()
        self._application.assert_writes()

    def reboot(self) -> None:
        self._application.finish()
        self._admin.reboot_all()

    def _install_previous(self) -> None:
        """The earlier release writes the bundles and installs them. Then the administrator gets today's `rk`."""
        site = self._site
        for machine in (site.admin, *site.hosts.values()):
            unpack(self._previous, machine, "previous")
        script = f"previous/install.sh --python {OLD_PYTHON}"
        shell(site.admin, script)
        self._admin.run(WRITE_BUNDLES)
        side_by_side(lambda node: self._admin.install_by_hand(node, script), NODES)
        self._admin.install_wheel(self._archive)

    def _state(self) -> tuple[object, ...]:
        listing = "ls /opt/raftkafka/versions; readlink /opt/raftkafka/bin; sha256sum /etc/raftkafka/*"
        return self._admin.processes(), *[host.run("bash", "-c", listing).stdout for host in self._site.hosts.values()]

    def _running_pythons(self) -> set[Path]:
        hosts, processes = self._site.hosts, self._admin.processes()
        return {Path(hosts[node].run("readlink", f"/proc/{pid}/exe").stdout.strip()) for node, pid in processes.items()}

    def _running_versions(self) -> set[str]:
        """A node's interpreter is in /opt/raftkafka/versions/VERSION-BUILD."""
        lines = [
            self._site.hosts[node].run("cat", f"/proc/{pid}/cmdline") for node, pid in self._admin.processes().items()
        ]
        return {line.stdout.removeprefix("/opt/raftkafka/versions/").partition("-")[0] for line in lines}


def _version(archive: Path) -> str:
    return archive.name.split("-")[1]
