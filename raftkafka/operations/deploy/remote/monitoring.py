"""The part of a run that concerns Prometheus: the one that watches the cluster, and the one that it takes over from.

Invariants: the previous Prometheus loses the cluster only after the new one scrapes it. A Prometheus that has failed since
it was named holds up no change of the cluster.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack

from raftkafka.operations.deploy.directory import Update
from raftkafka.operations.deploy.remote.prometheus import Prometheus, ssh_name
from raftkafka.operations.deploy.remote.session import HostError, Ssh
from raftkafka.operations.terminal.output import say


class Monitoring:
    """`name` and `previous` are hosts, or empty. If `name` was just `given`, its failures raise HostError at once."""

    def __init__(self, ssh: Ssh, ends: ExitStack, deployment: str, *, name: str, previous: str, given: bool) -> None:
        self._ssh, self._deployment, self._name, self._is_given = ssh, deployment, name, given
        self._previous = "" if previous == name else previous
        self._prometheus: Prometheus | None = None
        self.error: HostError | None = None
        try:
            self._prometheus = Prometheus(ssh, name, ends) if name else None
        except HostError as error:
            self._fail(error)

    def password(self) -> str:
        """The one with which Prometheus scrapes the cluster, or an empty string."""
        return "" if self._prometheus is None else self._prometheus.password(self._deployment)

    def compare(self, update: Update) -> None:
        try:
            if self._prometheus is not None:
                self._prometheus.compare(update)
        except HostError as error:
            self._fail(error)

    def steps(self) -> Iterator[tuple[str, object, str]]:
        if self._prometheus is not None and self._prometheus.is_due:
            yield self._name, "-", self._prometheus.words
        if self._previous:
            yield self._previous, "-", "Prometheus: remove the cluster and its password; reload"

    def carry_out(self) -> None:
        """All nodes must serve. Raises HostError."""
        try:
            if self.error is not None:
                raise self.error
            if self._prometheus is not None and self._prometheus.is_due:
                say(f"{self._name}: waiting for Prometheus to scrape the nodes")
                say(self._prometheus.install())
        except HostError as error:
            raise HostError(f"the nodes are up to date, but Prometheus is not: {error}") from error
        if self._previous:
            self._leave_previous()

    def _leave_previous(self) -> None:
        """Its machine may be gone for good."""
        try:
            if not self._name or self._identity(self._previous) != self._identity(self._name):
                with ExitStack() as ends:
                    say(Prometheus(self._ssh, self._previous, ends).forget(self._deployment))
        except HostError as error:
            say(f"{error}; that Prometheus may keep its password, so change the password of the user prometheus")

    def _identity(self, name: str) -> list[str]:
        """Two names may lead to one machine."""
        return self._ssh.probe(ssh_name(name))["identity"]

    def _fail(self, error: HostError) -> None:
        if self._is_given:
            raise error
        self._prometheus, self.error = None, error
