"""The files in deploy/ work unchanged: settings load, units pass systemd's checks, a dry run of the installer works.

tests/deployment/systemd does all of it for real, on a separate machine.
"""

from __future__ import annotations

import ast
import importlib.util
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from raftkafka.cli.main import main
from raftkafka.settings.load import load
from tests.support.paths import ROOT
from tests.support.service_python import PYTHON, why_no_python

DEPLOY = ROOT / "deploy"
SCRIPTS = ("install.sh", "uninstall.sh")
EXPOSURE_MAX = 2.0
needs_systemd = pytest.mark.skipif(
    any(shutil.which(tool) is None for tool in ("systemd-analyze", "systemctl", "systemd-sysusers")),
    reason="needs the package systemd",
)


@pytest.mark.parametrize("node_id", [1, 2, 3])
def test_the_sample_settings_load_without_a_note(node_id: int) -> None:
    name = f"server-{node_id}.properties"
    loaded = load((DEPLOY / name).read_text(encoding="utf-8"), source=name)
    assert loaded.notes == ()
    assert loaded.settings.node_id == node_id
    assert len(loaded.settings.voters) == 3


def test_the_samples_share_one_cluster_and_nothing_else() -> None:
    settings = [
        load((DEPLOY / f"server-{number}.properties").read_text(encoding="utf-8"), source="").settings
        for number in (1, 2, 3)
    ]
    assert len({each.voters for each in settings}) == 1
    assert len({each.cluster_secret_file for each in settings}) == 1
    assert len({each.log_dirs for each in settings}) == 3
    ports = [listener.port for each in settings for listener in each.listeners]
    ports += [each.http_listener.port for each in settings if each.http_listener]
    ports += [voter.port for voter in settings[0].voters]
    assert len(set(ports)) == len(ports) == 9


@pytest.mark.parametrize("node_id", [1, 2, 3])
def test_the_settings_for_three_machines_are_secure(node_id: int) -> None:
    name = f"three-machines/server-{node_id}.properties"
    loaded = load((DEPLOY / name).read_text(encoding="utf-8"), source=name)
    assert loaded.notes == ()
    settings = loaded.settings
    assert (settings.node_id, settings.allow_insecure_listeners, settings.authorizer.enabled) == (node_id, False, True)
    assert {name for name, _ in settings.tls} == {"SASL_SSL", "CONTROLLER"}
    assert [each.host for each in settings.advertised_listeners] == [f"kafka{node_id}.example.com"]


@pytest.mark.long
@needs_systemd
def test_systemd_accepts_the_units(tmp_path: Path) -> None:
    # The check requires the programs to exist, and the paths of the real installation do not exist here.
    service = (DEPLOY / "raftkafka@.service").read_text(encoding="utf-8")
    assert service.count("/opt/raftkafka/bin/rk ") == 1
    (tmp_path / "raftkafka@.service").write_text(service.replace("/opt/raftkafka/bin/rk", sys.executable))
    shutil.copy(DEPLOY / "raftkafka.target", tmp_path)
    checked = subprocess.run(
        [
            "systemd-analyze",
            "verify",
            "--man=no",
            str(tmp_path / "raftkafka@1.service"),
            str(tmp_path / "raftkafka.target"),
        ],
        capture_output=True,
        text=True,
        env={"PATH": "/usr/bin:/bin", "SYSTEMD_UNIT_PATH": f"{tmp_path}:"},
        timeout=60,
        check=False,
    )
    # Other units on the machine may have errors too; only ours count.
    ours = [line for line in checked.stderr.splitlines() if "raftkafka" in line]
    assert ours == []
    assert checked.returncode == 0, checked.stderr


@pytest.mark.long
@needs_systemd
def test_the_unit_is_hardened(tmp_path: Path) -> None:
    shutil.copy(DEPLOY / "raftkafka@.service", tmp_path)
    rated = subprocess.run(
        ["systemd-analyze", "security", "--offline=yes", "--no-pager", str(tmp_path / "raftkafka@.service")],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    found = re.search(r"Overall exposure level for \S+: ([0-9.]+) ", rated.stdout)
    if found is None:
        pytest.skip("this systemd-analyze cannot rate unit files: systemd 250 or newer does")
    assert float(found[1]) <= EXPOSURE_MAX, rated.stdout


def test_nothing_strands_a_node_but_its_settings() -> None:
    unit = (DEPLOY / "raftkafka@.service").read_text(encoding="utf-8").splitlines()
    from raftkafka.node.main import CONFIGURATION_EXIT

    assert {
        "Type=notify",
        "WatchdogSec=30",
        "StartLimitIntervalSec=0",
        "Restart=on-failure",
        f"RestartPreventExitStatus={CONFIGURATION_EXIT}",
    } <= set(unit)


@pytest.mark.long
@needs_systemd
def test_an_enabled_node_starts_at_boot_without_the_target(tmp_path: Path) -> None:
    units = tmp_path / "usr/lib/systemd/system"
    units.mkdir(parents=True)
    shutil.copy(DEPLOY / "raftkafka@.service", units)
    subprocess.run(["systemctl", f"--root={tmp_path}", "enable", "raftkafka@2"], check=True, capture_output=True)
    assert (tmp_path / "etc/systemd/system/multi-user.target.wants/raftkafka@2.service").is_symlink()


# Installing


def script(name: str, *options: str, directory: Path = DEPLOY, **environment: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        ["bash", str(directory / name), *options],
        capture_output=True,
        text=True,
        env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", **environment},
        timeout=60,
        check=False,
    )


@pytest.fixture
def python() -> str:
    """An interpreter that the installer accepts."""
    if reason := why_no_python():
        pytest.skip(reason)
    return str(PYTHON)


def pretending(path: Path, change: str) -> Path:
    """A program that runs `python -c` after a change to `sys`."""
    path.write_text(f"#!/bin/sh\nexec {PYTHON} -c \"import sys; sys.executable = '$0'; {change}\n$2\"\n")
    path.chmod(0o755)
    return path


def prerequisites(*call: str | Path, **environment: str) -> str:
    line = ["/bin/bash", "-c", 'source "$0" && "$@"', DEPLOY / "prerequisites.sh", *call]
    return subprocess.check_output(line, env={**os.environ, **environment}, text=True).strip()


def one_line(done: subprocess.CompletedProcess[str], name: str) -> str:
    assert done.returncode == 1
    [line] = done.stderr.splitlines()
    assert line.startswith(f"{name}: ")
    return line.removeprefix(f"{name}: ")


@pytest.mark.parametrize("name", SCRIPTS)
def test_scripts_are_ready_to_be_called(name: str) -> None:
    assert os.access(DEPLOY / name, os.X_OK)
    assert subprocess.run(["bash", "-n", str(DEPLOY / name)], check=False).returncode == 0
    assert "--dry-run" in script(name, "--help").stdout
    assert "unknown option --purgee" in one_line(script(name, "--purgee"), name)


@pytest.mark.long
@needs_systemd
def test_a_dry_run_shows_every_step_and_takes_none(python: str) -> None:
    places = [Path("/opt/raftkafka"), Path("/etc/raftkafka"), Path("/usr/local/lib/systemd/system/raftkafka.target")]
    before = [place.exists() for place in places]
    done = script("install.sh", "--dry-run", "--from", "checkout", "--python", python)
    assert (done.returncode, done.stderr) == (0, "")
    steps = [line for line in done.stdout.splitlines() if line.startswith("+ ")]
    for expected in (
        r"\+ \S+ -m venv /opt/raftkafka/versions/[0-9.]+-[0-9a-f]{8}",
        rf"\+ \S+/python -P -m pip .* install {re.escape(str(DEPLOY.parent))}\\\[registry\\\] --constraint .*lock",
        r"\+ .* -m bundle seal-build [0-9.]+-[0-9a-f]{8}",
        r"\+ mv -T /opt/raftkafka/bin.new /opt/raftkafka/bin",
        r"\+ install .*raftkafka@.service .*/raftkafka@.service",
        r"\+ systemd-sysusers raftkafka.conf",
        r"\+ systemd-tmpfiles --create raftkafka.conf",
    ):
        assert any(re.fullmatch(expected, step) for step in steps), (expected, done.stdout)
    assert [place.exists() for place in places] == before
    undone = script("uninstall.sh", "--dry-run")
    assert undone.returncode == 0
    assert "+ rm -rf /opt/raftkafka" in undone.stdout
    assert "/var/lib/raftkafka" not in "".join(line for line in undone.stdout.splitlines() if line.startswith("+ "))
    assert "+ rm -rf /etc/raftkafka /var/lib/raftkafka" in script("uninstall.sh", "--dry-run", "--purge").stdout


@pytest.mark.long
@needs_systemd
def test_a_wrong_bundle_is_refused_before_the_first_step(tmp_path: Path, python: str) -> None:
    assert main(["deploy", "203.0.113.1", "203.0.113.2", "203.0.113.3", "--out", str(tmp_path)]) == 0
    install = ("install.sh", "--dry-run", "--python", python, str(tmp_path / "203.0.113.2"))
    refused = script(*install)
    assert "the bundle is for 203.0.113.2" in one_line(refused, "install.sh")
    assert refused.stdout == ""
    steps = script(*install, "--skip-host-check").stdout.splitlines()
    assert "+ systemctl enable --quiet raftkafka@2 raftkafka.target" in steps
    assert not [each for each in steps if "server-1.properties" in each or "random bytes" in each]
    assert "one bundle" in one_line(script(*install, "another"), "install.sh")
    assert "needs a bundle" in one_line(script(*install[:-1], "--replace-secrets"), "install.sh")


@pytest.mark.long
@needs_systemd
def test_an_interpreter_that_does_not_fit(tmp_path: Path) -> None:
    install = ("install.sh", "--dry-run", "--from", "checkout", "--python")
    old = pretending(tmp_path / "old", "sys.version_info = (3, 14, 8)")
    assert f"{old} is Python 3.14, 3.15 or newer is needed: " in one_line(script(*install, str(old)), "install.sh")
    assert "is not installed" in one_line(script(*install, str(tmp_path / "none")), "install.sh")
    hidden = pretending(tmp_path / "hidden", "sys.base_prefix = '/home/ann/.pyenv'")
    assert "services do not see" in one_line(script(*install, str(hidden)), "install.sh")


@pytest.mark.long
def test_an_interpreter_that_fits_is_found_behind_those_that_do_not(tmp_path: Path, python: str) -> None:
    pretending(tmp_path / "python3", "sys.version_info = (3, 11, 2)")
    pretending(tmp_path / "python3.15", "sys.base_prefix = '/home/ann/.pyenv'")
    (tmp_path / "later").mkdir()
    (tmp_path / "later/python3.15").symlink_to(python)
    chosen = prerequisites("choose_python", PATH=f"{tmp_path}:{tmp_path}/later:/usr/bin:/bin")
    assert chosen == f"{tmp_path}/later/python3.15"


@pytest.mark.parametrize(
    ("name", "minor"),
    [("deploy/agent.py", 7), ("setup.py", 8), ("raftkafka/__init__.py", 8), ("raftkafka/model/compiled/sources.py", 8)],
)
def test_files_that_an_old_python_reads_have_no_new_syntax(name: str, minor: int) -> None:
    """The agent also runs on Prometheus's host. pip reads the others before it says which Python is needed."""
    assert ast.parse((ROOT / name).read_bytes(), name, feature_version=(3, minor)).body


BY_HAND = "install Python 3.15 with venv as /usr/local/bin/python3.15 (see docs/operations/platforms.md)"
UBUNTU, ROCKY = "ID=ubuntu\nID_LIKE=debian", 'ID="rocky"\nID_LIKE="rhel centos fedora"'


@pytest.mark.long
@pytest.mark.parametrize(
    ("system", "is_packaged", "need", "remedy"),
    [
        ("ID=debian", False, "python", BY_HAND),
        ("ID=debian", False, "venv", BY_HAND),
        ("ID=debian", False, "compiler", "apt install gcc libc6-dev"),
        (UBUNTU, True, "python", "apt install python3.15 python3.15-venv"),
        (UBUNTU, True, "venv", "apt install python3.15-venv"),
        (UBUNTU, True, "compiler", "apt install gcc libc6-dev python3.15-dev"),
        (ROCKY, False, "python", BY_HAND),
        (ROCKY, False, "compiler", "dnf install gcc"),
        ("ID=fedora", True, "python", "dnf install python3.15"),
        ("ID=fedora", True, "compiler", "dnf install gcc python3.15-devel"),
        ("ID=arch", False, "sudo", "install sudo"),
    ],
)
def test_a_remedy_names_only_packages_that_the_distribution_has(
    tmp_path: Path, system: str, is_packaged: bool, need: str, remedy: str
) -> None:
    (tmp_path / "os-release").write_text(f"{system}\n")
    (tmp_path / "apt-cache").write_text("#!/bin/sh\n" + ('echo "Package: $2"' if is_packaged else "exit 100"))
    (tmp_path / "apt-cache").chmod(0o755)
    python = pretending(tmp_path / "python", f"sys.base_prefix = '{'/usr' if is_packaged else '/usr/local'}'")
    environment = {"OS_RELEASE": str(tmp_path / "os-release"), "PATH": f"{tmp_path}:/usr/bin:/bin"}
    assert prerequisites("remedy", need, python, **environment) == remedy


@pytest.mark.long
@needs_systemd
def test_words_that_mean_nothing() -> None:
    assert "is not one of archive" in one_line(script("install.sh", "--dry-run", "--from", "nowhere"), "install.sh")
    assert "needs a value" in one_line(script("install.sh", "--dry-run", "--from"), "install.sh")
    assert "needs --version" in one_line(script("install.sh", "--dry-run", "--from", "registry"), "install.sh")
    wrong = script("install.sh", "--dry-run", "--from", "registry", "--version", "1; rm x")
    assert "is not a version number" in one_line(wrong, "install.sh")
    assert "no wheels" in one_line(script("install.sh", "--dry-run", "--from", "archive"), "install.sh")


# The archive


@pytest.fixture(scope="module")
def dist() -> ModuleType:
    spec = importlib.util.spec_from_file_location("dist", DEPLOY / "dist.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def content(directory: Path, dist: Any) -> Path:
    """What `make dist` packs, with a dummy wheel."""
    (directory / "wheels").mkdir(parents=True)
    for name in dist.FROM_DEPLOY:
        shutil.copy(DEPLOY / name, directory / name)
    shutil.copytree(DEPLOY / "bundle", directory / "bundle", ignore=shutil.ignore_patterns("__pycache__"))
    (directory / "wheels" / "raftkafka-1.2.3-py3-none-any.whl").write_bytes(b"a wheel")
    return directory


def test_the_archive_holds_everything_that_installing_takes(dist: Any) -> None:
    taken = set(
        re.findall(r'"\$here/([A-Za-z@]+[a-z@.-]*\.[a-z]+)"', (DEPLOY / "install.sh").read_text(encoding="utf-8"))
    )
    assert len(taken) >= 6
    assert taken <= set(dist.FROM_DEPLOY)


def test_the_same_files_give_the_same_archive(tmp_path: Path, dist: Any) -> None:
    packed = []
    for name in ("one", "two"):
        here = content(tmp_path / name, dist)
        os.utime(here / "README.md", (len(packed), len(packed)))
        packed.append(dist.pack(here, tmp_path / "out", version="1.2.3").read_bytes())
    assert packed[0] == packed[1]


@pytest.mark.long
@needs_systemd
def test_the_pip_of_an_archive_ignores_the_machines_configuration(tmp_path: Path, dist: Any, python: str) -> None:
    here = content(tmp_path / "content", dist)
    (here / "wheels" / "pip-26.0-py3-none-any.whl").touch()
    (here / "PROGRAM").write_text("1.2.3-abc 1.2.3\n")
    done = script("install.sh", "--dry-run", "--from", "deploy", "--python", python, directory=here)
    assert re.search(r"PIP_CONFIG_FILE=/dev/null .* --isolated install", done.stdout)


@pytest.mark.long
@needs_systemd
def test_an_archive_installs_what_is_in_it_and_nothing_that_is_damaged(tmp_path: Path, dist: Any, python: str) -> None:
    path = dist.pack(content(tmp_path / "content", dist), tmp_path / "out", version="1.2.3")
    (tmp_path / "unpacked").mkdir()
    subprocess.run(["tar", "-xf", path, "-C", tmp_path / "unpacked"], check=True)
    [unpacked] = (tmp_path / "unpacked").iterdir()
    options = ("install.sh", "--dry-run", "--python", python)
    done = script(*options, directory=unpacked)
    assert (done.returncode, done.stderr) == (0, "")
    assert re.search(r"--no-index --no-deps .*/wheels/raftkafka-1\.2\.3-py3-none-any\.whl\n", done.stdout)
    description = unpacked / "ARCHIVE"
    sums = unpacked / "SHA256SUMS"
    (unpacked / "wheels" / "raftkafka-1.2.3-py3-none-any.whl").write_bytes(b"a whee1")
    assert "the archive is damaged" in one_line(script(*options, directory=unpacked), "install.sh")
    (unpacked / "wheels" / "raftkafka-1.2.3-py3-none-any.whl").write_bytes(b"a wheel")
    description.write_text("version=1.2.3\npython=cpython-3.99-x86_64\n")
    kept = [line for line in sums.read_text().splitlines(keepends=True) if not line.endswith("ARCHIVE\n")]
    sums.write_text("".join(kept))
    assert "is for cpython-3.99-x86_64" in one_line(script(*options, directory=unpacked), "install.sh")
