"""Builds that are damaged or cannot start, and other ways to install `rk`. An application writes throughout."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from deploy import interpreters
from tests.deployment.machines.application import Application
from tests.deployment.machines.site import NODES, Site, shell
from tests.deployment.machines.story import NOTHING_TO_DO, Story
from tests.deployment.machines.workstation import CHECKOUT, INDEX
from tests.deployment.systemd.machine import PYTHON_LINK

PACKAGE: Final = f"{CHECKOUT}/.venv/lib/python3.15/site-packages/raftkafka"
LIBRARIES: Final = "/opt/raftkafka/bin/../lib/python3.15/site-packages"
DEPLOY: Final = "rk deploy --install"
RUNS_MAX: Final = 80


class Repairs(Story):
    def __init__(self, site: Site) -> None:
        super().__init__(site)
        self._application = Application(site, self._admin)

    def chapters(self) -> list[Callable[[], None]]:
        tools = [self.uv_tool, self.missing_library, self.other_python]
        troubles = [self.deleted_library, self.build_that_cannot_start, self.node_that_does_not_return]
        last = [self.plain_restart, self.ending_certificates, self.debug_bundle, self.interruptions]
        return [self.install, self._application.start, *tools, *troubles, *last, self._application.finish]

    def uv_tool(self) -> None:
        """The same release is the same build, however it is installed. This `rk` can supply a host too."""
        self._admin.run(f"{CHECKOUT}/.uv/bin/uv tool install --quiet {CHECKOUT}")
        assert NOTHING_TO_DO in self._admin.run(f".local/bin/{DEPLOY}")
        shell(self._site.hosts[1], f"rm {LIBRARIES}/cbor2/__init__.py")
        assert "install the program again" in self._admin.run(f".local/bin/{DEPLOY}")
        self._assert_whole()

    def missing_library(self) -> None:
        """A new version of a library is a new build. This index lacks it."""
        before = self._state()
        with self._edited("operations/deploy/requirements.lock", "s/^greenlet==[^ ]*/greenlet==99/"):
            said = self._admin.run(DEPLOY, code=1)
        assert "program " in said
        assert "greenlet==99" in said
        assert self._state() == before

    def other_python(self) -> None:
        """A host's Python is removed, and another build of Python takes its place."""
        host, prefix = self._site.hosts[2], interpreters.install("3.15").parents[1]
        self._site.copy_in(prefix, host, "/opt/other-python")
        shell(host, f'rm "$(realpath {PYTHON_LINK})" {PYTHON_LINK}; ln -s /opt/other-python/bin/python3.15 /usr/bin/')
        assert "install the program again" in self._admin.run(DEPLOY)
        assert "/opt/other-python/" in shell(host, f"readlink /proc/{self._admin.processes()[2]}/exe")
        assert {each["state"] for each in self._admin.status()["compiled_code"]} == {"complete"}
        self._assert_whole()

    def deleted_library(self) -> None:
        before = self._admin.processes()
        shell(self._site.hosts[3], f"rm -r {LIBRARIES}/pysyncobj")
        assert "add --install" in self._admin.run("rk deploy --restart", code=1)
        assert self._admin.processes() == before
        self._admin.run(f"mv {INDEX} {INDEX}.away")
        assert "--archive" in self._admin.run(DEPLOY, code=1)
        self._admin.run(f"mv {INDEX}.away {INDEX}")
        assert "pysyncobj" in self._admin.run(DEPLOY)
        assert self._restarted_since(before) == [3]
        self._assert_whole()

    def build_that_cannot_start(self) -> None:
        before = self._admin.processes()
        with self._edited("node/main.py", "$a import os; assert os.getuid() == 0, 'only for root'"):
            assert "only for root" in self._admin.run(DEPLOY, code=1)
        assert self._admin.processes() == before
        self._assert_whole()

    def node_that_does_not_return(self) -> None:
        """The build passes its trial, and fails as the service."""
        before, processes = self._state()[1:], self._admin.processes()
        with self._edited("node/main.py", "$a import os; assert 'node-' not in os.getcwd(), 'not as a service'"):
            for _ in range(2):
                said = self._admin.run(f"{DEPLOY} --set log.retention.hours=700", code=1)
                assert "not as a service" in said
                assert "It serves again with its earlier program and settings" in said
                assert self._state()[1:] == before
                self._admin.wait_until_healthy()
                self._application.assert_writes()
        assert len(self._restarted_since(processes)) <= 2
        self._admin.run(DEPLOY)
        self._assert_whole()

    def plain_restart(self) -> None:
        before, processes = self._state()[1:], self._admin.processes()
        said = self._admin.follow(self._manual["Restart all nodes"])
        assert "waiting for a majority" not in said
        assert self._restarted_since(processes) == list(NODES)
        assert self._state()[1:] == before
        self._assert_whole()

    def ending_certificates(self) -> None:
        self._admin.run(f"{DEPLOY} --renew --days 10")
        processes = self._admin.processes()
        assert "certificate until" in self._admin.run(DEPLOY)
        for node, host in self._site.hosts.items():
            shell(host, f"openssl x509 -noout -checkend {300 * 86_400} -in /etc/raftkafka/node-{node}.pem")
        assert self._admin.processes() == processes
        self._admin.wait_until_healthy()

    def debug_bundle(self) -> None:
        self._admin.run("mkdir report && rk debug bundle report.tar.gz && tar -xzf report.tar.gz -C report")
        assert len(self._admin.run("grep -rl 'Started raftkafka@' report").split()) == len(NODES)
        self._admin.run("cat cluster/secrets/*.password cluster/secrets/cluster.secret > planted")
        self._admin.run("grep -rF -f planted -e 'two books' -e change-me -e 'PRIVATE KEY' report", code=1)

    def interruptions(self) -> None:
        """A new build with a new setting. Each run is killed at the first line that no earlier one has printed."""
        seen: set[str] = set()

        def is_new(line: str) -> bool:
            is_seen = (step := "".join(filter(str.isalpha, line.partition(".com: ")[2][:20])) + line[:20]) in seen
            seen.add(step)
            return not is_seen

        self._admin.run(f"echo '# Another build.' >> {PACKAGE}/node/main.py")
        for _ in range(RUNS_MAX):
            said = self._admin.kill_after(f"{DEPLOY} --set log.retention.hours=800", is_new)
            assert "has stopped half way" not in said
            self._application.assert_writes()
            if NOTHING_TO_DO in said:
                break
        self._assert_setting("log.retention.hours", "800")
        self._assert_no_stray_secret()
        self._assert_whole()

    @contextmanager
    def _edited(self, name: str, edit: str) -> Iterator[None]:
        """Change a file of the administrator's installation with `sed`."""
        path = f"{PACKAGE}/{name}"
        self._admin.run(f'cp {path} unedited && sed -i -f - {path} <<"END"\n{edit}\nEND')
        yield
        self._admin.run(f"mv unedited {path}")

    def _state(self) -> list[object]:
        listing = "readlink /opt/raftkafka/bin; sha256sum /etc/raftkafka/*.properties"
        return [
            self._admin.processes(),
            *[host.run("bash", "-c", listing).stdout for host in self._site.hosts.values()],
        ]

    def _restarted_since(self, before: dict[int, int]) -> list[int]:
        return [node for node, process in self._admin.processes().items() if process != before[node]]

    def _assert_setting(self, key: str, value: str) -> None:
        for node in self._site.hosts:
            # stderr names the profile.
            configs = json.loads(self._admin.run(f"rk config describe --broker {node} --json 2>/dev/null"))["configs"]
            described = [each for each in configs if each["name"] == key]
            assert [each["value"] for each in described] == [value]

    def _assert_whole(self) -> None:
        self._admin.wait_until_healthy()
        self._application.assert_writes()
        self._assert_nothing_to_do()
