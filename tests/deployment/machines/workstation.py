"""The administrator's machine before raftkafka: it has only Debian's own Python, and a checkout.

It has no route out either, so a directory stands for the package index, and an archive of the tests' interpreter for
uv's download of Python.
"""

from __future__ import annotations

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import Final

from deploy.dist import LOCKED
from tests.deployment.systemd.machine import Machine
from tests.support.page_blocks import blocks
from tests.support.paths import ROOT

CHECKOUT: Final = "/root/raftkafka"
INDEX: Final = "/srv/index"


def prepare(admin: Machine) -> None:
    _copy_checkout(admin.path(CHECKOUT))
    _fill_index(admin.path(INDEX))
    admin.path("/etc/pip.conf").write_text(f"[global]\nno-index = true\nfind-links = {INDEX}\n")
    admin.path("/etc/uv").mkdir(exist_ok=True)
    settings = f'no-index = true\nfind-links = ["{INDEX}"]\npython-downloads-json-url = "file://{INDEX}/pythons.json"\n'
    admin.path("/etc/uv/uv.toml").write_text(settings)
    # The tests' own programs reach their interpreter by its real path.
    admin.run("bash", "-c", "rm -f /usr/local/bin/python3* /usr/local/bin/pip*; rm -rf /root/.local/share/uv")
    assert admin.run("python3", "--version").stdout < "Python 3.15"


def readme_installation() -> str:
    """The README's first commands, up to the one that starts a node."""
    first = next(blocks(ROOT / "README.md")).text
    assert first.endswith("\nrk up\n")
    return first.removesuffix("rk up\n")


def _copy_checkout(target: Path) -> None:
    tracked = subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True).split("\0")
    for name in filter(lambda each: (ROOT / each).is_file(), tracked):
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(ROOT / name, target / name)
    if (ROOT / "build/compiled").is_dir():  # the build takes from it only what the same inputs gave
        shutil.copytree(ROOT / "build/compiled", target / "build/compiled")


def _fill_index(index: Path) -> None:
    pins = [line.partition("  # ") for line in (ROOT / "requirements.lock").read_text(encoding="utf-8").splitlines()]
    wanted = [pin for pin, _, sets in pins if {"build", "runtime", "registry", "otel", "lock"} & set(sets.split())]
    pip = [sys.executable, "-m", "pip", "--disable-pip-version-check", "--quiet"]
    fetch = [*pip, "download", "--no-deps", "--dest", str(index), *wanted, "confluent-kafka"]
    subprocess.run(fetch, env={**os.environ, **LOCKED}, check=True)

    prefix = Path(sys.base_prefix).resolve()
    with tarfile.open(index / "python.tar", "w") as archive:
        archive.add(prefix, "python", filter=_if_needed)
    major, minor, patch = sys.version_info[:3]
    download = {
        "name": "cpython",
        "arch": {"family": platform.machine(), "variant": None},
        "os": "linux",
        "libc": "gnu",
        "major": major,
        "minor": minor,
        "patch": patch,
        "prerelease": "",
        "url": f"file://{INDEX}/python.tar",
        "sha256": None,
        "variant": None,
    }
    key = f"cpython-{major}.{minor}.{patch}-linux-{platform.machine()}-gnu"
    (index / "pythons.json").write_text(json.dumps({key: download}))


def _if_needed(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
    """uv refuses a link that leads out of the archive."""
    is_needless = re.search(r"/(test|__pycache__)$|/site-packages/", member.name) or member.linkname.startswith("/")
    return None if is_needless else member
