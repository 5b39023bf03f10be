"""A container in namespaces: process 1, with the pod's user, the image's read-only files and the pod's mounts."""

from __future__ import annotations

import contextlib
import http.client
import os
import shlex
import shutil
import ssl
import subprocess
from pathlib import Path
from typing import IO, Any

from tests.deployment.chart.control_plane import PORT
from tests.deployment.chart.network import HUB, Network
from tests.deployment.chart.volumes import variables
from tests.deployment.containers.image import Image
from tests.support.waiting import wait_until


class Container:
    """The only container of a pod that has its address. `directory` is the pod's, and `log` gets all output."""

    def __init__(
        self,
        pod: dict[str, Any],
        *,
        image: Image,
        network: Network,
        namespace: str,
        volumes: dict[str, Path],
        directory: Path,
        log: IO[bytes],
    ) -> None:
        assert "initContainers" not in pod["spec"]
        (self.spec,) = pod["spec"]["containers"]
        assert self.spec["securityContext"]["readOnlyRootFilesystem"]
        self._address, self._log = pod["status"]["podIP"], log
        root, points, name = directory / "root", directory / "points", pod["metadata"]["name"]
        environment = {
            **image.env,
            "HOSTNAME": name,
            "KUBERNETES_SERVICE_HOST": HUB,
            "KUBERNETES_SERVICE_PORT": str(PORT),
            **variables(pod, self.spec),
        }
        user = pod["spec"]["securityContext"]
        self._enter = [
            *("setpriv", "--no-new-privs", "env", "-i", *[f"{key}={value}" for key, value in environment.items()]),
            *(str(shutil.which("chroot")), f"--userspec={user['runAsUser']}:{user['runAsGroup']}"),
            *(f"--groups={user['fsGroup']}", str(root)),
        ]
        steps = [
            ["hostname", name],
            ["mount", "-t", "overlay", "overlay", "-o", f"ro,lowerdir={points}:{image.root}", root],
            ["mount", "-t", "proc", "proc", root / "proc"],
            ["mount", "--rbind", "/dev", root / "dev"],
        ]
        for each in (root, points / "proc", points / "dev", points / "etc"):
            each.mkdir(parents=True, exist_ok=True)
        for file in (network.hosts, network.resolver):
            (points / "etc" / file.name).touch()
            steps.append(["mount", "--bind", "-o", "ro", file, root / "etc" / file.name])
        for mount in self.spec["volumeMounts"]:
            inside = mount["mountPath"].lstrip("/")
            (points / inside).mkdir(parents=True, exist_ok=True)
            access = "ro" if mount.get("readOnly") else "rw"
            steps.append(["mount", "--bind", "-o", access, volumes[mount["name"]], root / inside])
        steps.append(["exec", *self._enter, *self.spec["command"], *self.spec.get("args", [])])
        script = "\n".join([shlex.join(map(str, each)) for each in steps])
        self.process = subprocess.Popen(
            ["ip", "netns", "exec", namespace, "unshare", "--pid", "--kill-child", "--mount", "--uts", "sh", "-ec", script],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )  # fmt: skip

    def execute(self, *command: str, **options: Any) -> subprocess.CompletedProcess[str]:
        """Run a command inside, as a hook or `kubectl exec` does."""
        enter = ["nsenter", f"--target={self._first_process()}", "--net", "--mount", "--pid", "--uts", *self._enter]
        return subprocess.run([*enter, *command], stdin=subprocess.DEVNULL, text=True, check=False, **options)

    def run_hook(self, name: str, timeout_s: float) -> int:
        command = self.spec.get("lifecycle", {}).get(name, {}).get("exec", {}).get("command")
        if command is None or self.process.poll() is not None:
            return 0
        try:
            return self.execute(*command, stdout=self._log, stderr=self._log, timeout=timeout_s).returncode
        except subprocess.TimeoutExpired:
            return 1

    def signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.kill(self._first_process(), number)

    def port(self, name: str) -> int:
        return next(each["containerPort"] for each in self.spec["ports"] if each["name"] == name)

    def passes(self, probe: dict[str, Any]) -> bool:
        """Like a kubelet, ask the pod's address and accept any certificate."""
        wanted = probe["httpGet"]
        kind, options = http.client.HTTPConnection, {}
        if wanted["scheme"] == "HTTPS":
            kind, options = http.client.HTTPSConnection, {"context": ssl._create_unverified_context()}
        connection = kind(self._address, self.port(wanted["port"]), timeout=probe["timeoutSeconds"], **options)
        try:
            connection.request("GET", wanted["path"])
            return 200 <= connection.getresponse().status < 400
        except OSError, http.client.HTTPException:
            return False
        finally:
            connection.close()

    def _first_process(self) -> int:
        def child() -> int | None:
            if self.process.poll() is not None:
                raise ProcessLookupError
            for each in Path("/proc").glob("[0-9]*/stat"):
                with contextlib.suppress(OSError):
                    if int(each.read_text().rpartition(")")[2].split()[1]) == self.process.pid:
                        return int(each.parent.name)
            return None

        return wait_until(child, "the container has a process")
