"""The Prometheus service of a host: how it was started, its reload, and what it says about its targets.

Invariant: a reload counts only if Prometheus itself reports it, over HTTP or in its journal.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import datetime
from pathlib import PurePosixPath
from typing import Any, Final
from urllib.parse import urlsplit

from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.deploy.contents import JOB
from raftkafka.operations.deploy.logins import PROMETHEUS
from raftkafka.operations.deploy.remote.session import Session

UNIT: Final = "prometheus"
POLL_S: Final = 0.5
RELOAD_MAX_S: Final = 60.0
JOURNAL_MAX_S: Final = 10.0
SCRAPE_MAX_S: Final = 150.0
"""It allows two scrapes of a job whose interval the operator has raised to a minute."""
FAILED_SCRAPES_MAX: Final = 2
"""One scrape may fail because its node has only just restarted."""
_USUAL_FILE: Final = "/etc/prometheus/prometheus.yml"
_RELOAD: Final = (
    f'systemctl reload {UNIT} 2>/dev/null || kill -HUP "$(systemctl show --value --property MainPID {UNIT})"'
)
_DEFINITION: Final = f"systemctl cat {UNIT}; cat /etc/default/{UNIT} /etc/sysconfig/{UNIT}"
# The host may have only Python 3.6. The request stays on the host and has no login, so any certificate will do.
_GET: Final = """
import http.client, ssl, sys
scheme, address, path = sys.argv[1:]
options = {"context": ssl._create_unverified_context()} if scheme == "https" else {}
try:
    connection = getattr(http.client, scheme.upper() + "Connection")(address, timeout=20, **options)
    connection.request("GET", path)
    answer = connection.getresponse()
    if answer.status != 200:
        sys.exit("HTTP %d %s" % (answer.status, answer.reason))
    sys.stdout.buffer.write(answer.read(64 << 20))
except (OSError, http.client.HTTPException) as error:
    sys.exit(str(error))
"""
_SCRAPE: Final = """
import base64, http.client, ssl, sys
folder, user, address = sys.argv[1:]
try:
    login = base64.b64encode(user.encode() + b":" + open(folder + "/password", "rb").read().strip()).decode()
    context = ssl.create_default_context(cafile=folder + "/ca.pem")
    context.verify_flags = 0x80000  # VERIFY_X509_PARTIAL_CHAIN, which an old Python cannot name
    connection = http.client.HTTPSConnection(address, timeout=20, context=context)
    connection.request("GET", "/metrics", headers={"Authorization": "Basic " + login})
    answer = connection.getresponse()
    sys.exit(None if answer.status == 200 else "HTTP %d %s" % (answer.status, answer.reason))
except (OSError, http.client.HTTPException) as error:
    sys.exit(str(error))
"""


class RefusedError(RaftKafkaError):
    """Prometheus does not work with the new files. The message gives its reason."""


class UncheckedError(RaftKafkaError):
    """Prometheus cannot be asked, for example because it wants a login. If it was to reload, its journal confirms that."""


class Flags:
    """The command line of a Prometheus."""

    def __init__(self, words: Sequence[str]) -> None:
        self._words = words

    def values(self, name: str) -> list[str]:
        pairs = zip(self._words, [*self._words[1:], ""], strict=False)
        return [
            word.partition("=")[2] if "=" in word else after for word, after in pairs if word.partition("=")[0] == name
        ]

    def value(self, name: str, default: str = "") -> str:
        return next(iter(self.values(name)), default)

    @property
    def is_agent(self) -> bool:
        return "--agent" in self._words or "agent" in ",".join(self.values("--enable-feature")).split(",")

    @property
    def address(self) -> str:
        """Where its own host reaches it."""
        host, _, port = self.value("--web.listen-address", ":9090").rpartition(":")
        return f"{'127.0.0.1' if host in ('', '0.0.0.0', '[::]') else host}:{port}"

    @property
    def prefix(self) -> str:
        path = self.value("--web.route-prefix") or urlsplit(self.value("--web.external-url")).path
        return f"/{path.strip('/')}".rstrip("/")


class Service:
    """The service as it is when the constructor looks. `python` is the host's. All methods raise HostError."""

    def __init__(self, session: Session, python: str) -> None:
        self._session, self._python = session, python
        self._process = session.run("systemctl", "show", "--value", "--property", "MainPID", UNIT).out
        self.is_running = self._process not in ("", "0")
        if self.is_running:
            self.flags = Flags(self.read(f"/proc/{self._process}/cmdline").split("\0"))
        else:
            defined = re.sub(r"(?m)^\s*#.*", "", session.run("sh", "-c", _DEFINITION).out)
            self.flags = Flags(re.findall(r"""--[^\s"']+|/[^\s"']+""", defined))
        self.config = self._path(self.flags.value("--config.file", _USUAL_FILE))
        web = self.flags.value("--web.config.file")
        has_tls = web and re.search(r"""(?m)^[^#]*\bcert(_file)?["']?\s*:""", self.read(self._path(web)))
        self._scheme = "https" if has_tls else "http"
        self._has_answered = False

    def read(self, path: object) -> str:
        """A file of the host without its last newline, or an empty string."""
        return self._session.run("cat", path).out

    def group(self) -> str:
        """The id of the running service's group."""
        return str(re.findall(r"(?m)^Gid:\s+(\d+)", self.read(f"/proc/{self._process}/status"))[0])

    def reload(self) -> float:
        """Return the host's time of the reload, in seconds since the epoch. Raises RefusedError, UncheckedError."""
        began = self._session.output("date", "+%s.%6N")
        try:
            was_sound, before_s = self._last_reload()
        except UncheckedError as error:
            self._signal()
            if not self._await_journal(began):
                raise RefusedError(f"it cannot be asked ({error}), and its journal confirms no reload") from error
            raise
        self._signal()
        for _ in _polls(RELOAD_MAX_S):
            is_sound, at_s = self._last_reload()
            if is_sound and at_s > before_s:
                return at_s
            # A second failure in a row changes no metric.
            if not is_sound and (was_sound or _errors_in(self._journal(began))):
                self._await_journal(began)
                raise RefusedError(f"its reload has failed, and journalctl -u {UNIT} does not say why")
        raise RefusedError(f"it has not reloaded within {RELOAD_MAX_S:g} s")

    def await_scrapes(self, addresses: Collection[str], after_s: float) -> None:
        """Wait until each target is up in a scrape that began after that time. Raises RefusedError, UncheckedError."""
        failed: dict[str, set[str]] = {each: set() for each in addresses}
        causes = dict.fromkeys(addresses, f"not scraped within {SCRAPE_MAX_S:g} s")
        for _ in _polls(SCRAPE_MAX_S):
            for address, target in self._targets().items():
                if address not in causes or datetime.fromisoformat(target["lastScrape"]).timestamp() <= after_s:
                    continue
                if target["health"] == "up":
                    del causes[address]
                else:
                    causes[address] = target["lastError"]
                    failed[address].add(target["lastScrape"])
            if all(len(failed[each]) >= FAILED_SCRAPES_MAX for each in causes):
                break
        _refuse_any(causes)

    def scrape_in_its_place(self, addresses: Collection[str], folder: PurePosixPath) -> None:
        """Read each node's metrics from this host, with the CA and the password in `folder`. Raises RefusedError."""
        scrape = (self._python, "-I", "-c", _SCRAPE, folder, PROMETHEUS)
        answers = {each: self._session.run(*scrape, each, only_waits=True) for each in addresses}
        _refuse_any({each: done.reason for each, done in answers.items() if done.code})

    def _path(self, given: str) -> PurePosixPath:
        if self.is_running and not given.startswith("/"):
            given = self._session.output("realpath", f"/proc/{self._process}/cwd/{given}")
        return PurePosixPath(given)

    def _signal(self) -> None:
        if (done := self._session.run("sh", "-c", _RELOAD)).code:
            raise RefusedError(f"it cannot be reloaded: {done.reason}")

    def _await_journal(self, since: str) -> bool:
        """Whether the journal has a reload, which it lacks at some log levels. Raises RefusedError if that has failed."""
        for _ in _polls(JOURNAL_MAX_S):
            lines = self._journal(since)
            if errors := _errors_in(lines):
                raise RefusedError(f"its reload has failed:\n{errors}")
            if any("Completed loading of configuration file" in each for each in lines):
                return True
        return False

    def _journal(self, since: str) -> list[str]:
        command = ["journalctl", "--unit", UNIT, f"--since=@{since}", "--output=cat", "--lines=1000", "--no-pager"]
        return self._session.run(*command).out.splitlines()

    def _last_reload(self) -> tuple[bool, float]:
        """Whether the last reload has succeeded, and the time of the last one that has."""
        found = dict(re.findall(r"(?m)^prometheus_config_last_reload_(\w+) (\S+)$", self._get("/metrics")))
        try:
            return float(found["successful"]) == 1, float(found["success_timestamp_seconds"])
        except KeyError, ValueError:
            raise UncheckedError(f"{self.flags.address} does not answer like a Prometheus") from None

    def _targets(self) -> dict[str, Any]:
        try:
            active = json.loads(self._get(f"/api/v1/targets?state=active&scrapePool={JOB}"))["data"]["activeTargets"]
            return {each["discoveredLabels"]["__address__"]: each for each in active if each["scrapePool"] == JOB}
        except KeyError, TypeError, ValueError:
            raise UncheckedError(f"{self.flags.address} does not list its targets") from None

    def _get(self, path: str) -> str:
        address, path = self.flags.address, self.flags.prefix + path
        done = self._session.run(self._python, "-I", "-c", _GET, self._scheme, address, path, only_waits=True)
        if done.code and self._has_answered:
            raise RefusedError(f"it has stopped answering: {done.reason}")
        if done.code:
            raise UncheckedError(f"{self._scheme}://{address}{path}: {done.reason}")
        self._has_answered = True
        return done.out


def _refuse_any(causes: Mapping[str, str]) -> None:
    if causes:
        raise RefusedError("\n".join(["it cannot scrape", *(f"  {each}: {why}" for each, why in causes.items())]))


def _errors_in(journal: Sequence[str]) -> str:
    return "\n".join([each for each in journal if re.search("Error reloading config|Failed to apply config", each)])


def _polls(limit_s: float) -> Iterator[None]:
    deadline = time.monotonic() + limit_s
    yield
    while time.monotonic() < deadline:
        time.sleep(POLL_S)
        yield
