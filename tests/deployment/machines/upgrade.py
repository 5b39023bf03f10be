"""An upgrade from an earlier release under load, by the commands of the manual.

The earlier release creates the cluster, at its own feature level, so this story needs a cluster of its own.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from raftkafka.model.features import SUPPORTED
from tests.deployment.machines import manual
from tests.deployment.machines.administrator import Administrator, unpack
from tests.deployment.machines.application import Application
from tests.deployment.machines.obstacles import until_none
from tests.deployment.machines.site import NODES, Site, host_name, shell, side_by_side

WRITE_BUNDLES = f"rk deploy {' '.join(map(host_name, NODES))} --out cluster"


class Upgrade:
    def __init__(self, site: Site, archive: Path, previous: Path) -> None:
        self._site = site
        self._archive = archive
        self._previous = previous
        self._manual = manual.sections()
        self._admin = Administrator(site)
        self._application = Application(site, self._admin)

    def chapters(self) -> list[Callable[[], None]]:
        return [self.previous_release, self.upgrade, self.finalize, self.bundles, self.reboot]

    def previous_release(self) -> None:
        self._install_previous()
        self._admin.follow(["export RK_COMMAND_CONFIG=$PWD/cluster/admin.properties"])
        self._admin.wait_until_healthy()
        self._application.start()

    def upgrade(self) -> None:
        assert self._running_versions() == {_version(self._previous)}
        level = self._admin.status()["feature_level"]
        self._admin.follow(self._manual["Upgrade"])
        assert self._admin.status()["feature_level"] == level
        self._admin.wait_until_healthy()
        self._application.assert_writes()
        assert self._running_versions() == {_version(self._archive)}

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
        shell(site.admin, "previous/install.sh")
        self._admin.run(WRITE_BUNDLES)
        side_by_side(lambda node: self._admin.install_by_hand(node, "previous/install.sh"), NODES)
        self._admin.install_wheel(self._archive)

    def _running_versions(self) -> set[str]:
        """A node's interpreter is in /opt/raftkafka/versions/VERSION-BUILD."""
        lines = [
            self._site.hosts[node].run("cat", f"/proc/{pid}/cmdline") for node, pid in self._admin.processes().items()
        ]
        return {line.stdout.removeprefix("/opt/raftkafka/versions/").partition("-")[0] for line in lines}


def _version(archive: Path) -> str:
    return archive.name.split("-")[1]
