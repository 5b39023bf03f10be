"""`rk deploy` writes a cluster's files, and later runs lose nothing. tests/deployment/machines installs them on real hosts."""

from __future__ import annotations

import itertools
import json
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml
from cryptography import x509

from raftkafka.cli.main import main
from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.security import options_of
from raftkafka.operations.private_files import locked
from raftkafka.settings.load import load
from tests.support.paths import ROOT

HOSTS = ("a.example", "b.example", "c.example")


def deploy(directory: Path, *words: str) -> int:
    return main(["deploy", *words, "--out", str(directory)])


def files(directory: Path) -> dict[str, bytes]:
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def changed(before: dict[str, bytes], directory: Path) -> set[str]:
    after = files(directory)
    return {name for name in before | after if before.get(name) != after.get(name)} - {"secrets/written.json"}


def settings_of(bundle: Path):
    [path] = bundle.glob("server-*.properties")
    loaded = load(path.read_bytes(), source=path.name)
    assert loaded.notes == ()
    return loaded.settings


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    directory = tmp_path_factory.mktemp("original") / "cluster"
    assert deploy(directory, *HOSTS) == 0
    return directory


@pytest.fixture
def out(original, tmp_path):
    return shutil.copytree(original, tmp_path / "cluster")


@pytest.fixture
def refused(capsys):
    def refuse(directory: Path, *words: str) -> str:
        before = files(directory)
        capsys.readouterr()
        assert deploy(directory, *words) == 1
        assert files(directory) == before
        [line] = capsys.readouterr().err.splitlines()
        return line

    return refuse


def test_the_defaults_are_those_for_production(original):
    for node_id, host in enumerate(HOSTS, start=1):
        settings = settings_of(original / host)
        assert (settings.node_id, [each.host for each in settings.advertised_listeners]) == (node_id, [host])
        assert [each.host for each in settings.voters] == list(HOSTS)
        assert (settings.authorizer.enabled, settings.allow_insecure_listeners) == (True, False)
        text = (original / host / f"server-{node_id}.properties").read_text()
        for line in ("default.replication.factor=3", "min.insync.replicas=2", "auto.create.topics.enable=false"):
            assert line in text.splitlines()
    assert options_of(read_file(str(original / "admin.properties")))["sasl_plain_username"] == "admin"


def test_each_secret_is_only_where_it_is_needed(original):
    found = files(original)
    for source, copies in {
        "certs/ca-key.pem": [],
        "secrets/admin.password": ["admin.properties"],
        "secrets/prometheus.password": ["prometheus/password"],
        "secrets/cluster.secret": [f"{host}/cluster.secret" for host in HOSTS],
    }.items():
        holders = {name for name, content in found.items() if found[source].strip() in content}
        assert holders == {source, *copies}
        assert {(original / name).stat().st_mode & 0o777 for name in holders} == {0o600}


def test_prometheus_gets_the_nodes_and_the_rules(original):
    [group] = yaml.safe_load((original / "prometheus/targets.yml").read_text())
    assert group["targets"] == [f"{host}:9644" for host in HOSTS]
    assert files(original / "prometheus/rules") == files(ROOT / "ops/prometheus/rules")


@pytest.mark.long
@pytest.mark.skipif(shutil.which("promtool") is None, reason="needs the package prometheus")
def test_promtool_accepts_the_configuration(out):
    done = subprocess.run(["promtool", "check", "config", out / "prometheus/prometheus.yml"], capture_output=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert b"2 rule files found" in done.stdout


def test_addresses_and_names_get_one_spelling(tmp_path):
    assert deploy(tmp_path, "[2001:DB8:0::1]", "192.0.2.2", "Kafka3.Example.") == 0
    for node_id, host in enumerate(("2001:db8::1", "192.0.2.2", "kafka3.example"), start=1):
        assert settings_of(tmp_path / host).advertised_listeners[0].host == host
        certificate = x509.load_pem_x509_certificate((tmp_path / host / f"node-{node_id}.pem").read_bytes())
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        assert [str(each.value) for each in names] == [host]


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ((), "at least 3 hosts"),
        (("a", "b"), "at least 3 hosts"),
        (("a", "b", "A."), "a is listed twice"),
        (("a", "2001:db8::1", "2001:db8:0::1"), "listed twice"),
        *((("a", "b", each), "neither") for each in ("c:9092", "root@c", "../c", "c,d", "", "10.0.0.256", "ü.example")),
        (("a", "b", "0.0.0.0"), "not an address at which"),
        (("a", "b", "localhost"), "cannot reach localhost"),
        (("a", "b", "prometheus"), "needs the name"),
        ((*HOSTS, "--renew"), "no cluster to change"),
        ((*HOSTS, "--set", "log.retention.hours=soon"), "log.retention.hours"),
        ((*HOSTS, "--set", "log.retension.hours=1"), "log.retension.hours"),
        ((*HOSTS, "--set", "broker.id=7"), "belongs to one node"),
        ((*HOSTS, "--set", "broker.rack=east"), "use --set-on"),
        ((*HOSTS, "--set-on", "a.example", "broker.id=7"), "cannot be set"),
        ((*HOSTS, "--set-on", "a.example", "num.partitions=many"), "a.example: num.partitions"),
        ((*HOSTS, "--set-on", "x.example", "broker.rack=east"), "the hosts of this cluster are"),
        ((*HOSTS, "--set", "super.users=User:eve"), "must keep User:admin"),
        ((*HOSTS, "--set", "object.store.secret.key=x"), "--store-secret-file"),
        ((*HOSTS, "--backup", "ftp://x"), "object.store.url"),
    ],
)
def test_a_mistake_leaves_nothing_behind(words, said, tmp_path, refused):
    assert said in refused(tmp_path / "new", *words)
    assert not (tmp_path / "new").exists()


def test_a_second_run_changes_nothing_and_needs_no_key(out):
    (out / "certs/ca-key.pem").unlink()
    (out / "admin.properties").chmod(0o644)
    before = files(out)
    assert deploy(out, *reversed(HOSTS)) == deploy(out) == 0
    assert files(out) == before
    assert (out / "admin.properties").stat().st_mode & 0o777 == 0o600


def test_a_renewal_changes_only_the_certificates(out):
    before = files(out)
    assert deploy(out, "--renew") == 0
    assert changed(before, out) == {f"{host}/node-{number}.pem" for number, host in enumerate(HOSTS, start=1)}


@pytest.mark.long
def test_a_new_host_is_an_observer_with_an_unused_id(out):
    before = files(out)
    assert deploy(out, "d.example", *HOSTS) == 0
    others = {name for name in changed(before, out) if not name.startswith("d.example/")}
    assert others == {"admin.properties", "cluster.json", "prometheus/targets.yml"}
    settings = settings_of(out / "d.example")
    assert (settings.node_id, [each.node_id for each in settings.voters]) == (4, [1, 2, 3])
    assert deploy(out, "--remove", "d.example") == 0
    assert "d.example" not in (out / "prometheus/targets.yml").read_text()
    assert deploy(out, *HOSTS, "e.example") == 0
    assert settings_of(out / "e.example").node_id == 5


@pytest.mark.long
def test_a_host_leaves_only_if_asked(out, refused):
    assert "c.example is node 3" in refused(out, *HOSTS[:2], "x.example")
    assert "is a voter" in refused(out, *HOSTS[:2], "x.example", "--remove", "c.example")
    assert "use --add x.example" in refused(out, "x.example")
    assert "--replace c.example" in refused(out, "--remove", "c.example")
    assert "exactly one new host" in refused(out, *HOSTS[:2], "x.example", "y.example", "--replace", "c.example")
    for _ in range(2):
        assert deploy(out, *HOSTS[:2], "x.example", "--replace", "c.example") == 0
    assert settings_of(out / "x.example").node_id == 3
    assert [each.host for each in settings_of(out / "a.example").voters] == [*HOSTS[:2], "x.example"]


@pytest.mark.parametrize(
    "lost", ["certs/ca-key.pem", "certs/ca.pem", "secrets/cluster.secret", "secrets/admin.password", "cluster.json"]
)
@pytest.mark.long
def test_a_lost_source_is_not_made_again(lost, out, refused):
    (out / lost).unlink()
    assert f"{lost} is missing" in refused(out, *HOSTS, "--renew")
    assert f"{lost} is missing" in refused(out, *HOSTS, "d.example")


@pytest.mark.long
def test_options_are_remembered(out, tmp_path):
    (tmp_path / "key").write_text("made-up-key\n")
    store = ["object.store.region=nowhere", "object.store.endpoint=http://127.0.0.1:1", "object.store.access.key=id"]
    options = ["--backup", "s3://bucket/kafka", "--store-secret-file", str(tmp_path / "key"), "--registry"]
    assert deploy(out, *options, *(f"--set={each}" for each in store)) == 0
    assert deploy(out, *HOSTS, "d.example") == 0
    assert settings_of(out / "d.example").schema_registry_listener.port == 8081
    text = (out / "d.example/server-4.properties").read_text().splitlines()
    assert {"backup.enable=true", "object.store.secret.key.file=/etc/raftkafka/store.secret", *store} <= set(text)
    assert {Path(name).name for name, content in files(out).items() if b"made-up-key" in content} == {"store.secret"}
    assert deploy(out, "--set", "schema.registry.listener=") == 0
    assert settings_of(out / "a.example").schema_registry_listener is None


def described(directory: Path):
    return json.loads((directory / "cluster.json").read_text())


@pytest.mark.long
def test_an_edit_of_a_nodes_settings_moves_into_the_description(out):
    path = out / "a.example/server-1.properties"
    edited = path.read_text().replace("auto.create.topics.enable=false\n", "") + "# Why\nbroker.rack=east\n"
    path.write_text(edited)
    assert deploy(out, "--set", "num.partitions=3") == 0
    assert described(out)["nodes"][0]["settings"] == {"broker.rack": "east", "auto.create.topics.enable": None}
    settings = settings_of(out / "a.example")
    assert (settings.rack, settings.num_partitions, settings_of(out / "b.example").rack) == ("east", 3, None)
    assert path.with_name(f"{path.name}.edited-1").read_text() == edited
    assert deploy(out, "--set-on", "A.example", "broker.rack=", "--set-on", "b.example", "broker.rack=west") == 0
    assert [settings_of(out / host).rack for host in HOSTS] == [None, "west", None]


@pytest.mark.long
def test_an_edit_of_the_description_is_no_edit_of_the_bundles(out):
    assert deploy(out, "--set", "num.partitions=3") == 0
    with (out / "a.example/server-1.properties").open("a") as file:
        file.write("broker.rack=east\n")
    (out / "cluster.json").write_text(json.dumps(described(out) | {"settings": {"num.partitions": 5}}))
    assert deploy(out) == 0
    assert [settings_of(out / host).num_partitions for host in HOSTS] == [5] * 3
    assert [each["settings"] for each in described(out)["nodes"]] == [{"broker.rack": "east"}, {}, {}]


@pytest.mark.long
def test_another_edit_stays_until_the_run_would_change_that_file(out, refused):
    path = out / "prometheus/targets.yml"
    edited = path.read_text().replace("main", "shop")
    path.write_text(edited)
    assert deploy(out, "--registry") == 0
    assert str(path) in refused(out, *HOSTS, "d.example")
    assert deploy(out, *HOSTS, "d.example", "--edited", "keep") == deploy(out) == 0
    assert path.read_text() == edited
    assert deploy(out, "--remove", "d.example", "--edited", "replace") == 0
    assert path.with_name(f"{path.name}.edited-1").read_text() == edited


@pytest.mark.long
def test_an_edited_list_of_voters_stays_until_the_operator_decides(out, refused):
    path = out / "a.example/server-1.properties"
    edited = path.read_text().replace(",3@c.example:9093", "")
    path.write_text(edited)
    assert deploy(out) == 0
    assert str(path) in refused(out, "--registry")
    assert deploy(out, "--registry", "--edited", "keep") == deploy(out) == 0
    assert path.read_text() == edited
    assert deploy(out, "--edited", "replace") == 0
    assert [each.host for each in settings_of(out / "a.example").voters] == list(HOSTS)


@pytest.mark.long
def test_a_line_that_was_deleted_under_release_0_5_stays_deleted(out, refused):
    record, path = out / "secrets/written.json", out / "a.example/server-1.properties"
    record.write_text(
        json.dumps({key: each for key, each in json.loads(record.read_text()).items() if key != "settings"})
    )
    edited = path.read_text().replace("auto.create.topics.enable=false\n", "")
    path.write_text(edited)
    assert str(path) in refused(out, "--registry")
    assert deploy(out) == 0
    assert path.read_text() == edited
    assert deploy(out, "--registry") == 0
    assert described(out)["nodes"][0]["settings"] == {"auto.create.topics.enable": None}


def test_a_description_of_the_first_format_is_read(out):
    nodes = [{key: each[key] for key in ("node_id", "host", "votes")} for each in described(out)["nodes"]]
    first = {"format": 1, "deployment": described(out)["deployment"], "nodes": nodes, "last_node_id": 3, "settings": {}}
    before = files(out)
    (out / "cluster.json").write_text(json.dumps(first))
    assert deploy(out) == 0
    assert files(out) == before


@pytest.mark.parametrize(
    ("edit", "said"),
    [({"setings": {}}, "unknown key 'setings'"), ({"format": 3}, "newer"), ({"format": "2"}, "whole number")],
)
def test_a_mistake_in_the_description_is_named(out, refused, edit, said):
    (out / "cluster.json").write_text(json.dumps(described(out) | edit))
    assert said in refused(out)


@pytest.mark.long
def test_advice_is_no_error(out, capsys):
    assert deploy(out, "--backup", "file:///srv/backup", "--set", "log.dirs=/data") == 0
    said = capsys.readouterr().err
    assert "all nodes must reach this same directory" in said
    assert "log.dirs moves no data" in said


@pytest.mark.long
def test_removed_voters_are_forgotten(tmp_path):
    assert deploy(tmp_path, *HOSTS, "d.example", "e.example") == 0
    assert deploy(tmp_path, "--remove", "d.example", "--remove", "e.example") == 0
    assert [each.host for each in settings_of(tmp_path / "a.example").voters] == list(HOSTS)


@pytest.mark.long
def test_java_reads_any_password_of_the_administrator(out):
    password = 'pä\\ss "wörd" 😀'
    (out / "secrets/admin.password").write_text(password, encoding="utf-8")
    assert deploy(out) == 0
    assert (out / "admin.properties").read_bytes().isascii()
    assert options_of(read_file(str(out / "admin.properties")))["sasl_plain_password"] == password


@pytest.mark.parametrize(
    ("words", "said"),
    [(["--rotate-secret"], "needs --install"), (["--dry-run"], "needs --install"), (["--recover", "--renew"], "alone")],
)
def test_an_option_of_another_mode_is_refused(out, capsys, words, said):
    assert deploy(out, *words) == 2
    assert said in capsys.readouterr().err


@pytest.mark.long
@pytest.mark.skipif(shutil.which("git") is None, reason="needs git")
def test_a_clone_has_no_secret_and_works_with_the_kept_ones(out, tmp_path, refused):
    def git(*words: object) -> None:
        command = ["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *map(str, words)]
        subprocess.run(command, cwd=out, check=True, capture_output=True)

    clone, saved = tmp_path / "clone", shutil.copytree(out / "secrets", tmp_path / "saved")
    assert deploy(out, "--set", "num.partitions=3") == 0
    git("init")
    git("add", ".")
    git("commit", "--message", "Deploy")
    git("clone", "--config", "core.autocrlf=true", out, clone)
    public = {name for name in files(clone) if not name.startswith(".git/")}
    assert "cluster.json" in public
    assert {name for name in public if (out / name).stat().st_mode & 0o777 == 0o600} == set()
    assert "are missing: restore secrets/" in refused(clone)
    shutil.copytree(saved, clone / "secrets")
    shutil.copy(out / "certs/ca-key.pem", clone / "certs")
    assert deploy(clone, "--registry") == 0
    assert (clone / "admin.properties").read_bytes() == (out / "admin.properties").read_bytes()


@pytest.mark.long
def test_a_first_run_may_die_before_any_rename(tmp_path, monkeypatch, original):
    rename = Path.replace
    for allowed in itertools.count():
        directory, renames = tmp_path / str(allowed), itertools.count()

        def die(path, target, renames=renames, allowed=allowed):
            if next(renames) == allowed:
                raise KeyboardInterrupt
            return rename(path, target)

        with monkeypatch.context() as patched:
            patched.setattr(Path, "replace", die)
            if deploy(directory, *HOSTS) == 0:
                break
        before = {name: content for name, content in files(directory).items() if not name.endswith(".new")}
        assert deploy(directory, *HOSTS) == 0
        assert before.items() <= files(directory).items()
        assert files(directory).keys() == files(original).keys()
        deployment = json.loads((directory / "cluster.json").read_text())["deployment"]
        assert all(deployment in (directory / host / "bundle.json").read_text() for host in HOSTS)
    assert allowed == len(files(original))


def test_a_misspelt_host_that_is_to_leave_is_named(out, capsys):
    assert deploy(out, "--remove", "c.exmaple") == 0
    assert "c.exmaple has left already, or is misspelt" in capsys.readouterr().err


def test_a_run_says_that_it_waits_for_another(out, monkeypatch):
    said = []
    with ExitStack() as other:
        other.enter_context(locked(out))
        monkeypatch.setattr(
            "raftkafka.operations.deploy.directory.say", lambda text: (said.append(text), other.close())
        )
        assert deploy(out) == deploy(out) == 0
    assert said == [f"waiting for another rk deploy in {out} to end"]
