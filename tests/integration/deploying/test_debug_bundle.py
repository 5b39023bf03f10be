"""`rk debug bundle` on a deployed cluster with a secret of each kind, and with journals that repeat them all."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import json
import os
import re
import subprocess
import tarfile
from pathlib import Path
from urllib.parse import quote

from raftkafka.cli.commands.debug import command, from_hosts
from raftkafka.cli.main import main
from raftkafka.operations.deploy.remote import session
from raftkafka.operations.deploy.remote.session import Finished, UnreachableError
from tests.integration.deploying.deployed import HOSTS, Deployed
from tests.support.rk import rk
from tests.support.rk_in_process import rk_in_process

SETTINGS = """
# the old password was PLANTEDcomment
ssl.keystore.password=PLANTED/keystore
listener.name.a.ssl.key.password=PLANTED k\\u00e9y
listener.name.a.plain.sasl.jaas.config=a.PlainLoginModule required \\
  user_alice="PLANTEDjaas";
ssl.keystore.key=-----BEGIN PRIVATE KEY-----\\nPLANTEDinlinePLANTEDinline\\n-----END PRIVATE KEY-----
object.store.access.key=PLANTEDaccess
object.store.secret.key=PLANTEDstore
object.store.endpoint=https://alice:PLANTEDurl@store.test/?sig=PLANTEDsignaturePLANTED
sasl.oauthbearer.client.credentials.client.secret=PLANTEDoauth
schema.registry.basic.auth.user.info=alice:PLANTEDregistry
delegation.token.secret.key=PLANTEDdelegation
plugin.of.others=PLANTEDunknown
http.auth.token.file=PLACE/token
ssl.truststore.password=${file:PLACE/provided:a}
"""
FILES = {"token": "PLANTEDtoken\n", "provided": "a=PLANTEDprovided\n", "variables": "AWS_SESSION_TOKEN='PLANTEDfile'\n"}
SYSTEMCTL = """#!/bin/sh
case "$*" in
  *' Environment') echo 'A=b "OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer PLANTEDotlp"' ;;
  *' EnvironmentFiles') echo 'PLACE/variables (ignore_errors=no)' ;;
  *' MainPID') echo 0 ;;
  *Environment* | *ExecStart*) echo PLANTEDunit ;;
  *) echo ActiveState=active ;;
esac
"""
IN_THE_LOG = ["PLANTED/keystore", "PLANTED kéy", "PLANTEDinlinePLANTEDinline", "PLANTEDsignaturePLANTED"] + [
    f"PLANTED{each}"
    for each in [
        "jaas",
        "access",
        "store",
        "url",
        "oauth",
        "registry",
        "delegation",
        "unknown",
        "token",
        "provided",
        "file",
        "otlp",
    ]
]
UNKNOWN_TO_RK = """
link old: cannot log in with sasl.password=PLANTEDlink
Authorization: Bearer eyJhbGciOiJub25lIn0.PLANTEDjwt.x
DelegationToken(hmac=b'PLANTEDhmac')
ValueError: Record(key=b'PLANTEDrecord', value=b'PLANTEDvalue', headers=[('a', b'PLANTEDheader')])
"""


def forms(secret: str) -> list[str]:
    return [
        secret,
        quote(secret, safe=""),
        *(base64.b64encode(f"{user}{secret}".encode()).decode() for user in ("", "a:")),
    ]


class Hosts:
    """Stands in for `Ssh` and `Session`. Each host has its bundle as /etc/raftkafka, and the last is unreachable."""

    def __init__(self, place: Path) -> None:
        self._place = place

    def probe(self, host: str) -> dict[str, list[str]]:
        if host == HOSTS[-1]:
            raise UnreachableError(f"{host}: No route to host")
        return {"root": ["direct"]}

    def session(self, ssh: object, host: str, *, purpose: str, **_: str) -> Hosts:
        assert purpose != "deploy"
        self._etc = str(self._place / "out" / host)
        return self

    def run(self, *words: object, **_: bool) -> Finished:
        line = [str(each).replace("/etc/raftkafka", self._etc).replace("/opt/", f"{self._place}/") for each in words]
        variables = {**os.environ, "PATH": f"{self._place}/bin:{os.environ['PATH']}"}
        done = subprocess.run(line, env=variables, capture_output=True, text=True, check=False)
        return Finished(code=done.returncode, out=done.stdout.removesuffix("\n"), reason=done.stderr.strip())

    def close(self) -> None:
        pass


def plant(deployed: Deployed, place: Path) -> list[str]:
    """Return the secrets that are in the journal."""
    out = deployed.out
    names = "cluster.secret", "admin.password", "prometheus.password"
    secrets = [*IN_THE_LOG, *((out / "secrets" / name).read_text().strip() for name in names)]
    secrets += [row["salted_password"] for row in json.loads((out / HOSTS[0] / "logins.json").read_text())]
    for path in (out / "certs/ca-key.pem", out / HOSTS[0] / "node-1.pem"):
        secrets.append(path.read_text().splitlines()[1])
    with (out / HOSTS[0] / "server-1.properties").open("a") as file:
        file.write(SETTINGS.replace("PLACE", str(place)))
    lines = [f"error: {form} is refused\n" for each in secrets for form in forms(each)]
    (place / "journal").write_text("".join([deployed.cluster.place(1).log.read_text(), *lines, UNKNOWN_TO_RK]))
    (place / "bin").mkdir()
    for name, text in {**FILES, "bin/systemctl": SYSTEMCTL, "bin/journalctl": "#!/bin/sh\ncat PLACE/journal"}.items():
        (place / name).write_text(text.replace("PLACE", str(place)))
        (place / name).chmod(0o700)
    return secrets


def files_in(path: Path) -> dict[str, str]:
    assert path.stat().st_mode & 0o777 == 0o600
    with tarfile.open(path) as archive:
        return {each.name.partition("/")[2]: archive.extractfile(each).read().decode() for each in archive}


def test_a_bundle_has_all_nodes_and_no_secret_also_when_the_cluster_is_down(tmp_path, monkeypatch):
    deployed, hosts = Deployed(tmp_path), Hosts(tmp_path)
    monkeypatch.setattr(session, "Ssh", lambda *_: hosts)
    monkeypatch.setattr(from_hosts, "Session", hosts.session)
    origins = {node_id: f"https://{host}:{deployed.ports.http}" for node_id, host in enumerate(HOSTS, start=1)}
    monkeypatch.setattr(command, "_origins", lambda _: origins)
    with contextlib.closing(deployed.cluster):
        assert main(["deploy", *HOSTS, "--out", str(deployed.out)]) == 0
        client = deployed.out / "admin.properties"
        client.write_text(client.read_text().replace(":9092", f":{deployed.ports.client}"))
        for node_id, host in enumerate(HOSTS, start=1):
            deployed.start_from(host, node_id)
        asyncio.run(deployed.offer_logins(1))
        for words, text in (
            ("user set shop", "PLANTEDuser\n"),
            ("topic create orders", ""),
            ("produce orders", "PLANTED\n"),
        ):
            rk(*words.split(), "--command-config", client, stdin=text)
        secrets = plant(deployed, tmp_path)

        rk("debug", "bundle", tmp_path / "plain.tar.gz", "--command-config", client, cwd=tmp_path)
        plain = files_in(tmp_path / "plain.tar.gz")
        assert re.fullmatch(r"the logs: .*\n", plain["missing.txt"])
        assert len(json.loads(plain["status.json"])["brokers"]) == 3
        assert "orders" in plain["topics.json"]
        for node_id in origins:
            assert "raftkafka_raft_term" in plain[f"node-{node_id}/metrics.txt"]
            assert "version=" in plain[f"node-{node_id}/version.txt"]
            assert "min.insync.replicas=2\n" in plain[f"node-{node_id}/running.properties"]

    words = "debug", "bundle", tmp_path / "down.tar.gz", "--deployment", deployed.out, "--timeout-ms", "500"
    done = rk_in_process(*words)
    down = files_in(tmp_path / "down.tar.gz")
    assert "node 1 is ready" in down["node-1/journal.txt"]
    assert "ssl.keystore.password=[hidden]\n" in down["node-1/server.properties"]
    assert "listeners=SASL_SSL://" in down["node-1/server.properties"]
    assert "ActiveState=active" in down["node-2/unit.txt"]
    for said in (down["missing.txt"], str(done)):
        assert all(each in said for each in ("No route to host", "the metrics of node 2", "status"))

    everything = "".join([str(done), *plain.values(), *down.values()])
    assert re.findall(".*PLANTED.*", everything) == []
    assert [form for each in secrets for form in forms(each) if form[2:-3] in everything] == []
