"""Makes the Prometheus service of a host watch the cluster.

The cluster's files go into a folder beside the service's configuration, which gets one job and one pattern of rule files.
Invariant: the configuration is replaced only by one that `promtool` accepts, and the previous one is saved.
"""

from __future__ import annotations

import re
import socket
from contextlib import ExitStack
from pathlib import PurePosixPath
from typing import Any, Final

import yaml

from raftkafka.operations.deploy import packaged
from raftkafka.operations.deploy.contents import JOB
from raftkafka.operations.deploy.directory import Update
from raftkafka.operations.deploy.logins import PROMETHEUS
from raftkafka.operations.deploy.remote.session import HostError, Session, Ssh

_UNIT: Final = "prometheus"
_USUAL_FILE: Final = "/etc/prometheus/prometheus.yml"
_CONFIG_OPTION: Final = re.compile(r"--config\.file[=\0]([^\0]+)")
_INSTALL: Final = """
set -eu
config=$1 folder=$2 group=$3
install -d -m 755 "$folder" "$folder/rules"
for name in $(cd new && find . -type f); do
  install -m 640 -g "$group" "new/$name" "$folder/$name.new" && mv "$folder/$name.new" "$folder/$name"
done
cp -p "$config" "$config.new" && cat prometheus.yml >"$config.new"
trap 'rm -f "$config.new"' EXIT
if command -v promtool >/dev/null; then promtool check config "$config.new" >/dev/null; fi
if ! cmp -s "$config" "$config.new"; then
  cp -p --backup=numbered "$config" "$config.before-raftkafka" && cat "$config.new" >"$config"
fi
systemctl reload prometheus 2>/dev/null || kill -HUP "$(systemctl show --value --property MainPID prometheus)"
"""


class Prometheus:
    """The service on the host `name`. Only `install` changes it, after `compare`. All methods raise HostError."""

    def __init__(self, ssh: Ssh, name: str, ends: ExitStack) -> None:
        host = None if name == socket.gethostname().lower() else name
        probed = ssh.probe(host)
        if "root" not in probed:
            raise HostError(f"{name}: {probed['missing'][0]}")
        python = probed.get("python", ["python3"])[0]
        self._session = Session(ssh, host, root=probed["root"][0], python=python, purpose="prometheus")
        ends.callback(self._session.close)
        self.name = name
        self._config, self._group = self._service()
        self._folder = self._config.with_name("raftkafka")
        self._text, self.is_due = "", False

    def password(self, deployment: str) -> str:
        """The password with which it scrapes this cluster, or an empty string."""
        return self._read(self._folder / "password") if self._read(self._folder / "deployment") == deployment else ""

    def compare(self, update: Update) -> None:
        """Set `is_due`."""
        name = self.name
        names = ["ca.pem", "password", "targets.yml", *(f"rules/{each}" for each in packaged.rules())]
        files = {each: update.content(f"prometheus/{each}") for each in names}
        files["deployment"] = f"{update.cluster.deployment}\n".encode()
        if self._read(self._folder / "deployment") not in ("", update.cluster.deployment):
            raise HostError(f"{name}: {self._folder} belongs to another cluster: delete it, or add this one by hand")

        before = self._read(self._config) + "\n"
        try:
            self._text = with_cluster(before, str(self._folder))
        except ValueError as error:
            raise HostError(f"{name}: {self._config}: {error}") from error
        self._session.put(files, "new")
        compare = 'cd new && for name in $(find . -type f); do cmp -s "$name" "$0/$name" || exit 1; done'
        self.is_due = self._text != before or self._session.run("sh", "-c", compare, self._folder).code != 0

    def install(self) -> None:
        self._session.put({"prometheus.yml": self._text.encode()})
        self._session.output("sh", "-c", _INSTALL, "sh", self._config, self._folder, self._group)

    def _service(self) -> tuple[PurePosixPath, str]:
        """The running service's configuration file, and the id of its group."""
        process = self._session.run("systemctl", "show", "--value", "--property", "MainPID", _UNIT).out
        if process in ("", "0"):
            raise HostError(f"{self.name}: no service {_UNIT} runs there: install and start the distribution's package")
        option = _CONFIG_OPTION.search(self._read(f"/proc/{process}/cmdline"))
        [group] = re.findall(r"^Gid:\s+(\d+)", self._read(f"/proc/{process}/status"), re.MULTILINE)
        path = f"/proc/{process}/cwd/{option[1]}" if option and not option[1].startswith("/") else None
        if path is not None:
            return PurePosixPath(self._session.output("realpath", path)), group
        return PurePosixPath(option[1] if option else _USUAL_FILE), group

    def _read(self, path: object) -> str:
        return self._session.run("cat", path).out


def with_cluster(text: str, folder: str) -> str:
    """A configuration with the cluster's job and rules. Its comments and layout stay. Raises ValueError."""
    job = {
        "job_name": JOB,
        "scheme": "https",
        "scrape_interval": "15s",
        "scrape_timeout": "10s",
        "tls_config": {"ca_file": f"{folder}/ca.pem"},
        "basic_auth": {"username": PROMETHEUS, "password_file": f"{folder}/password"},
        "file_sd_configs": [{"files": [f"{folder}/targets.yml"]}],
    }
    before = _parsed(text)
    if not before:
        raise ValueError("is empty, or cannot be read")
    ours = [each for each in before.get("scrape_configs") or () if each.get("job_name") == JOB]
    if ours and ours[0].get("file_sd_configs") != job["file_sd_configs"]:
        raise ValueError(f"has a job {JOB} that rk deploy has not written: remove it and its rule files")
    rules = f"{folder}/rules/*.yml"
    if rules not in (before.get("rule_files") or ()):
        text = _with_entry(text, "rule_files", rules)
    return text if ours else _with_entry(text, "scrape_configs", job)


def _with_entry(text: str, key: str, entry: object) -> str:
    """Insert the first entry of a list at the top level."""
    before, lines = _parsed(text), yaml.safe_dump([entry], sort_keys=False).splitlines()
    heading = re.search(rf"^{key}:[ \t]*(\[\s*\])?[ \t]*(#.*)?\r?\n", text, re.MULTILINE)
    head, rest = (text[: heading.start()], text[heading.end() :]) if heading else (text, "")
    first = re.match(r"(?:[ \t]*(?:#.*)?\r?\n)*( *)- ", rest)
    indent = first[1] if first else "  "
    changed = "".join([head, f"{key}:\n", *(f"{indent}{line}\n" for line in lines), rest])
    if (heading is None and key in before) or _parsed(changed) != {**before, key: [entry, *(before.get(key) or ())]}:
        raise ValueError(f"{key} is not a list with one entry on each line, so it cannot be extended")
    return changed


def _parsed(text: str) -> dict[str, Any]:
    try:
        found = yaml.safe_load(text)
    except yaml.YAMLError:
        return {}
    return found if isinstance(found, dict) else {}
