"""Makes the Prometheus service of a host watch the cluster, or forget it.

The cluster's files go into a folder beside the service's configuration, which gets one job and one pattern of rule files.
Invariant: a change stays only if Prometheus has reloaded and scrapes every node, or cannot be asked. Otherwise the
configuration and the folder are put back. The configuration before a change is saved.
"""

from __future__ import annotations

import re
import socket
from contextlib import ExitStack, suppress
from typing import Final

import yaml

from raftkafka.operations.deploy import packaged
from raftkafka.operations.deploy.directory import Update
from raftkafka.operations.deploy.remote.prometheus_config import with_cluster, without_cluster
from raftkafka.operations.deploy.remote.prometheus_service import RefusedError, Service, UncheckedError
from raftkafka.operations.deploy.remote.session import HostError, Session, Ssh
from raftkafka.operations.terminal.output import counted

# The scripts run in the session's directory, where `new` has the wanted files and `saved` the previous ones.
# Files are replaced inside the folder, because Prometheus watches the folder itself for new targets.
_HEAD: Final = """
set -eu
exec 2>&1
config=$1 folder=$2 group=$3 is_agent=$4
shift 4
files_in() { (cd "$1" && find . ! -type d); }
"""
_IS_CURRENT: Final = """
[ ! -e "$folder/unchecked" ]
for name in $(files_in new); do cmp -s "new/$name" "$folder/$name"; done
for name; do [ ! -e "$folder/$name" ]; done
"""
_SAVE: Final = """
rm -rf saved
cp -p "$config" saved.yml
[ ! -d "$folder" ] || cp -a "$folder/." saved
"""
_INSTALL_FOLDER: Final = """
install -d -m 755 "$folder"
[ "$is_agent" ] || install -d -m 755 "$folder/rules"
: >"$folder/unchecked"
for name in $(files_in new); do
  install -m 640 -g "$group" "new/$name" "$folder/$name.new"
  mv "$folder/$name.new" "$folder/$name"
done
for name; do rm -f "$folder/$name"; done
"""
"""The file `unchecked` makes the next run repeat the check, if this one is interrupted."""
_INSTALL_CONFIG: Final = """
trap 'rm -f "$config.new"' EXIT
cp -p "$config" "$config.new"
cat prometheus.yml >"$config.new"
if command -v promtool >/dev/null; then promtool check config ${is_agent:+--agent} "$config.new"; fi
cmp -s "$config" prometheus.yml || cat prometheus.yml >"$config"
"""
_KEEP: Final = """
cmp -s saved.yml "$config" || cp -p --backup=numbered saved.yml "$config.before-raftkafka"
rm -f "$folder/unchecked"
"""
_PUT_BACK: Final = """
cmp -s saved.yml "$config" || cat saved.yml >"$config"
if [ ! -d saved ]; then rm -rf "$folder" && exit; fi
for name in unchecked $(files_in new); do [ -e "saved/$name" ] || rm -f "$folder/$name"; done
cp -a --remove-destination saved/. "$folder"
"""
_DISARM: Final = """
: >"$folder/password"
echo '[]' >"$folder/targets.yml"
for name; do rm -f "$folder/$name"; done
"""
"""These files stay valid for a configuration that still names them."""
_DELETE: Final = """
cd "$folder"
rm -f ca.pem password targets.yml deployment
rmdir rules "$folder" 2>/dev/null || true
"""


class Prometheus:
    """The service on the host `name`. Only `install`, after `compare`, and `forget` change it. All methods raise HostError."""

    def __init__(self, ssh: Ssh, name: str, ends: ExitStack) -> None:
        host = ssh_name(name)
        probed = ssh.probe(host)
        if "root" not in probed:
            raise HostError(f"{name}: {probed['missing'][0]}")
        python = probed.get("python", ["python3"])[0]
        self._session = Session(ssh, host, root=probed["root"][0], python=python, purpose="prometheus")
        ends.callback(self._session.close)
        self.name = name
        self._service = Service(self._session, python)
        self._config, self._is_agent = self._service.config, self._service.flags.is_agent
        self._folder = self._config.with_name("raftkafka")
        self._rules = [f"rules/{each}" for each in packaged.rules()]
        self._unwanted = self._rules if self._is_agent else []
        self._group = self._service.group() if self._service.is_running else ""
        self._targets: list[str] = []
        self.is_due = False

    @property
    def words(self) -> str:
        """What `install` does, for the plan."""
        if self._is_agent:
            return "Prometheus agent: targets and login, but no alerts; reload"
        return "Prometheus: targets, login and alerts; reload"

    def is_ours(self, deployment: str) -> bool:
        """Whether it has the files of this cluster. The service need not run."""
        return self._service.read(self._folder / "deployment") == deployment

    def password(self, deployment: str) -> str:
        """The password with which it scrapes this cluster, or an empty string."""
        return self._service.read(self._folder / "password") if self.is_ours(deployment) else ""

    def compare(self, update: Update) -> None:
        """Set `is_due`."""
        if not self._service.is_running:
            raise HostError(
                f"{self.name}: no service prometheus runs there: install and start the distribution's package"
            )
        deployment = update.cluster.deployment
        if self._service.read(self._folder / "deployment") not in ("", deployment):
            raise HostError(
                f"{self.name}: {self._folder} belongs to another cluster: delete it, or add this one by hand"
            )
        names = ["ca.pem", "password", "targets.yml", *([] if self._is_agent else self._rules)]
        files = {each: update.content(f"prometheus/{each}") for each in names}
        self._targets = _addresses_in(files["targets.yml"])
        self._session.put({**files, "deployment": f"{deployment}\n".encode()}, "new")
        before = self._text()
        self.is_due = self._with_cluster(before) != before or bool(self._failure_of(_IS_CURRENT, *self._unwanted))

    def install(self) -> str:
        """Return a line that says what Prometheus does now."""
        text = self._with_cluster(self._text())  # the operator may have edited it since `compare`
        self._run(_SAVE)
        try:
            if failure := self._failure_of(_INSTALL_FOLDER, *self._unwanted) or self._install_config(text):
                raise RefusedError(f"its new files are refused:\n{failure}")
            said = self._reload_and_check()
        except RefusedError as error:
            self._run(_PUT_BACK)
            raise HostError(f"{self.name}: Prometheus {self._reload_previous()}, because {error}") from error
        self._run(_KEEP)
        if self._is_agent:
            said += "; an agent evaluates no alerts, so give prometheus/rules to the server that it writes to"
        return f"{self.name}: Prometheus {said}"

    def _reload_and_check(self) -> str:
        """Raises RefusedError."""
        nodes, alerts = counted(len(self._targets), "node"), "" if self._is_agent else ", and has the alerts"
        try:
            self._service.await_scrapes(self._targets, self._service.reload())
        except UncheckedError as error:
            self._service.scrape_in_its_place(self._targets, self._folder)
            return f"has reloaded{alerts}. It does not list its targets ({error}), but its login works on {nodes}"
        return f"scrapes {nodes}{alerts}"

    def forget(self, deployment: str) -> str:
        """Take this cluster's password, job and rules away, and return a line that says what has happened."""
        if not self.is_ours(deployment):
            return f"{self.name}: Prometheus has nothing of this cluster"
        # This comes first and is never undone: the password must go even if the configuration cannot be edited.
        self._run(_DISARM, *self._rules)
        left = self._remove_from_config()
        said = f"{self.name}: Prometheus has lost the password, the targets and the alerts of this cluster"
        try:
            with suppress(UncheckedError):
                if self._service.is_running:
                    self._service.reload()
        except RefusedError as error:
            return f"{said}, but may keep the alerts in memory, because {error}"
        if left:
            return f"{said}; remove {self._folder} and its entries in {self._config} by hand: {left}"
        self._run(_DELETE)
        return said

    def _remove_from_config(self) -> str:
        """Return why the configuration still needs the folder, or an empty string."""
        try:
            text = without_cluster(self._text(), str(self._folder))
        except ValueError as error:
            return str(error)
        self._run(_SAVE)
        failure = self._install_config(text)
        self._run(_KEEP)
        is_used = re.search(r"raftkafka/(ca\.pem|password|targets\.yml)", text)
        return failure or ("another entry uses the folder" if is_used else "")

    def _reload_previous(self) -> str:
        try:
            with suppress(UncheckedError):
                self._service.reload()
        except RefusedError:
            return "has its previous files again, which it cannot reload either. The change was undone"
        return "is as it was before"

    def _text(self) -> str:
        return self._service.read(self._config) + "\n"

    def _with_cluster(self, text: str) -> str:
        try:
            return with_cluster(text, str(self._folder), has_rules=not self._is_agent)
        except ValueError as error:
            raise HostError(f"{self.name}: {self._config}: {error}") from error

    def _install_config(self, text: str) -> str:
        self._session.put({"prometheus.yml": text.encode()})
        return self._failure_of(_INSTALL_CONFIG)

    def _failure_of(self, script: str, *names: str) -> str:
        """The whole output of a script that fails, or an empty string. `names` are files of the folder."""
        arguments = self._config, self._folder, self._group, "yes" * self._is_agent, *names
        done = self._session.run("sh", "-c", _HEAD + script, "sh", *arguments)
        return (done.out.strip() or f"exit code {done.code}") if done.code else ""

    def _run(self, script: str, *names: str) -> None:
        if failure := self._failure_of(script, *names):
            raise HostError(f"{self.name}: {failure}")


def ssh_name(name: str) -> str | None:
    """None for this machine, which needs no SSH."""
    return None if name == socket.gethostname().lower() else name


def _addresses_in(targets: bytes) -> list[str]:
    try:
        return [str(address) for group in yaml.safe_load(targets) for address in group["targets"]]
    except (yaml.YAMLError, KeyError, TypeError) as error:
        raise HostError("prometheus/targets.yml is not a list of groups with targets") from error
