"""`rk deploy --prometheus` with a real Prometheus: it ends with scraped nodes, or with everything as it was."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from raftkafka.operations.deploy.remote import prometheus, prometheus_config, prometheus_service
from raftkafka.operations.deploy.remote.session import HostError
from tests.integration.deploying.prometheus_host import CONFIG, DEPLOYMENT, PASSWORD, PrometheusHost
from tests.support.monitoring.prometheus_server import why_no_prometheus
from tests.support.nodes.ports import free_port

pytestmark = pytest.mark.skipif(why_no_prometheus() is not None, reason=str(why_no_prometheus()))
BAD_RULES = {"rules/alerts.yml": b"groups: [{name: a, rules: [{alert: A, expr: 'up ==='}]}]\n"}
BCRYPT = "$2y$10$X0h1gDsPszWURQaxFh.zoubFi6DXncSjhoQNJgRrnGs7EsimhC7zG"


@pytest.fixture
def host(tmp_path, monkeypatch) -> Iterator[PrometheusHost]:
    monkeypatch.setattr(prometheus, "Session", lambda ssh, *_, **__: ssh)
    monkeypatch.setattr(prometheus_config, "SCRAPE_TIMES", {"scrape_interval": "2s", "scrape_timeout": "2s"})
    with ExitStack() as ends:
        yield PrometheusHost(tmp_path, ends)


@pytest.fixture
def listening() -> str:
    return f"--web.listen-address=127.0.0.1:{free_port()}"


def test_a_wrong_password_is_undone_and_a_forgotten_cluster_leaves_nothing(host, listening):
    host.start(listening, "--web.external-url=http://localhost/below/")
    first = host.compared()
    assert first.is_due
    assert first.install() == "monitor.test: Prometheus scrapes 1 node, and has the alerts"
    assert host.config.with_name("prometheus.yml.before-raftkafka").read_text() == CONFIG
    assert not host.compared().is_due

    before = host.files()
    with pytest.raises(HostError, match=r"(?s)is as it was before, because it cannot scrape.*401"):
        host.compared("older").install()
    assert host.files() == before

    host.connect().forget("another")
    assert host.connect().password(DEPLOYMENT) == PASSWORD
    assert host.connect().forget(DEPLOYMENT).endswith("the alerts of this cluster")
    assert not host.folder.exists()
    assert host.config.read_text() == f"{CONFIG}rule_files:\n"


def test_a_refusal_shows_the_cause_and_changes_nothing(host, listening):
    host.start(listening)
    before = host.files()
    with pytest.raises(HostError, match=r"(?s)SUCCESS.*FAILED.*could not parse expression"):
        host.compared(**BAD_RULES).install()
    assert host.files() == before
    host.program("promtool", "#!/bin/sh\n")
    with pytest.raises(HostError, match=r"(?s)is as it was before, because its reload has failed.*error loading rules"):
        host.compared(**BAD_RULES).install()
    assert host.files() == before

    crashing = host.compared()
    host.program("systemctl", '#!/bin/sh\nkill -KILL "$(cat PLACE/pid)"\n')
    with pytest.raises(HostError, match="it has stopped answering"):
        crashing.install()
    assert host.files() == before


def test_an_agent_with_tls_loses_the_rules_of_an_earlier_release(host, listening):
    (host.place / "web.yml").write_text(f"tls_server_config: {{cert_file: {host.keystore}, key_file: {host.keystore}}}")
    flags = listening, "--enable-feature=exemplar-storage,agent", "--web.config.file=web.yml"
    host.start(*flags)
    host.config.write_text(prometheus_config.with_cluster(CONFIG, str(host.folder)))
    (host.folder / "rules").mkdir(parents=True)
    (host.folder / "rules/alerts.yml").write_text("groups: []\n")
    with pytest.raises(prometheus_service.RefusedError, match="not allowed in agent mode"):
        host.connect()._service.reload()

    agent = host.compared()
    assert "no alerts" in agent.words
    assert "scrapes 1 node; an agent evaluates no alerts" in agent.install()
    assert list(host.folder.glob("rules/*")) == []
    assert not host.compared().is_due
    host.stop()
    host.start(*flags)


def test_a_reload_that_nothing_confirms_is_undone(host, listening, monkeypatch):
    monkeypatch.setattr(prometheus_service, "JOURNAL_MAX_S", 0.5)
    (host.place / "web.yml").write_text(f"basic_auth_users: {{alice: {BCRYPT}}}")
    host.start(listening, "--web.config.file=web.yml")
    host.program("journalctl", "#!/bin/sh\n")
    with pytest.raises(HostError, match="its journal confirms no reload"):
        host.compared().install()
    assert (host.folder.exists(), host.config.read_text()) == (False, CONFIG)


def test_behind_a_login_the_journal_and_a_scrape_of_our_own_tell(host, listening):
    (host.place / "web.yml").write_text(f"basic_auth_users: {{alice: {BCRYPT}}}")
    host.start(listening, "--web.config.file=web.yml")
    host.program("promtool", "#!/bin/sh\n")
    with pytest.raises(HostError, match="its reload has failed"):
        host.compared(**BAD_RULES).install()
    assert not host.folder.exists()
    with pytest.raises(HostError, match=r"(?s)cannot scrape.*401"):
        host.compared("older").install()
    assert not host.folder.exists()
    said = host.compared().install()
    assert "its login works on 1 node" in said
    assert "401" in said

    (host.folder / "unchecked").touch()  # as after an interrupted run
    assert host.compared().is_due

    # The service is stopped, and its job is in a form that cannot be edited.
    host.stop()
    job = f"{{job_name: raftkafka, file_sd_configs: [{{files: [{host.folder}/targets.yml]}}]}}"
    host.config.write_text(f"scrape_configs: [{{job_name: own}}, {job}]\n")
    assert "by hand" in host.connect().forget(DEPLOYMENT)
    assert (host.folder / "password").read_text() == ""
    assert list(host.folder.glob("rules/*")) == []
    host.start(listening)
