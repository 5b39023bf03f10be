"""Builds deploy/Containerfile without a registry, and caches the result by the content of its sources. Needs root.

The base is a minimal Debian from this machine's package sources, with Python from conda-forge.
RAFTKAFKA_BASE_IMAGE names another one for buildah.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import platform
import shutil
import ssl
import subprocess
import time
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from deploy import interpreters
from tests.support.paths import ROOT

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "raftkafka" / "image"
TOOLS = ("mmdebstrap", "buildah", "runc", "ip", "unshare", "micromamba")

_PYTHON = "3.15"
_ADDITION = "tests/deployment/containers/base/sitecustomize.py"
_SOURCES = (
    _ADDITION,
    ".dockerignore",
    "pyproject.toml",
    "setup.py",
    "requirements.lock",
    "deploy/Containerfile",
    "deploy/image",
    "ops/prometheus/rules",
    "ops/runbooks",
    "raftkafka",
)
_BUILDAH = ("buildah", "--root", str(CACHE / "storage"), "--runroot", str(CACHE / "run"))
_SLIM = ("exclude=/usr/share/man/*", "exclude=/usr/share/locale/*", "exclude=/usr/share/doc/*", "include=/usr/share/doc/*/copyright")  # fmt: skip
_APT_SOURCES = ("sources.list", "sources.list.d/debian.sources", "sources.list.d/ubuntu.sources")
_UNUSED_KEPT_S = 2 * 3600


@dataclass(frozen=True, kw_only=True)
class Image:
    """A root file system, which all tests share and none may change, and the image's configuration."""

    root: Path
    user: tuple[int, int]
    env: dict[str, str]
    entrypoint: list[str]
    workdir: str
    volumes: list[str]


def missing() -> str | None:
    """Why this machine cannot build and run the image, as the reason for a skip."""
    if os.geteuid() != 0:
        return "needs root"
    return next((f"{each} is not installed" for each in TOOLS if shutil.which(each) is None), None)


@cache
def built_image() -> Image:
    """The image of this checkout. The first build takes minutes, and one after a change to uncompiled modules takes seconds."""
    CACHE.mkdir(parents=True, exist_ok=True)
    directory = CACHE / f"built-{_digest()}"
    if not (directory / "config.json").exists():
        with (CACHE / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (directory / "config.json").exists():
                _remove_unused()
                _build(directory)
    directory.touch()
    config = json.loads((directory / "config.json").read_text())
    uid, gid = config["User"].split(":")
    return Image(
        root=directory / "root",
        user=(int(uid), int(gid)),
        env=dict(each.split("=", 1) for each in config["Env"]),
        entrypoint=[*config["Entrypoint"]],
        workdir=config["WorkingDir"],
        volumes=[*config["Volumes"]],
    )


def _digest() -> str:
    digest = hashlib.sha256(os.environ.get("RAFTKAFKA_BASE_IMAGE", "").encode())
    for source in (ROOT / each for each in _SOURCES):
        for path in sorted(source.rglob("*")) if source.is_dir() else [source]:
            if path.is_file() and path.suffix not in {".so", ".pyc", ".zip"}:
                digest.update(bytes(path.relative_to(ROOT)) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:16]


def _remove_unused() -> None:
    for each in CACHE.glob("built-*"):
        if each.stat().st_mtime < time.time() - _UNUSED_KEPT_S:
            shutil.rmtree(each)


def _build(directory: Path) -> None:
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    options = ["--build-arg", f"BASE={os.environ.get('RAFTKAFKA_BASE_IMAGE') or _base()}"]
    # The build reaches the package index as this machine does.
    if index := os.environ.get("PIP_INDEX_URL"):
        options += ["--build-arg", f"PIP_INDEX_URL={index}"]
    if authorities := os.environ.get("PIP_CERT") or ssl.get_default_verify_paths().cafile:
        options += ["--volume", f"{authorities}:/run/authorities.pem:ro"]
        options += ["--build-arg", "PIP_CERT=/run/authorities.pem"]
    options += ["--isolation", "chroot", "--layers", "--file", "deploy/Containerfile", "--tag", "raftkafka"]
    _run(*_BUILDAH, "build", *options, ".")
    container = _run(*_BUILDAH, "from", "--pull-never", "raftkafka")
    try:
        _run("sh", "-ec", 'root=$("$@"); cp -a "$root" "$0"', str(directory / "root"), *_BUILDAH, "mount", container)
    finally:
        _run(*_BUILDAH, "rm", container)
    config = json.loads(_run(*_BUILDAH, "inspect", "--type", "image", "raftkafka"))["OCIv1"]["config"]
    (directory / "config.new").write_text(json.dumps(config))
    (directory / "config.new").rename(directory / "config.json")


def _base() -> str:
    """The name of a base image like Python's slim one."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    addition = hashlib.sha256((ROOT / _ADDITION).read_bytes()).hexdigest()[:8]
    name, archive = f"python-{_PYTHON}-{release}-{addition}", CACHE / f"base-{release}.tar"
    if not archive.exists():
        lists = [Path("/etc/apt", each) for each in _APT_SOURCES]
        sources = [str(each) for each in lists if each.exists() and each.stat().st_size][-1:]
        unfinished = archive.with_suffix(".new.tar")
        _run("mmdebstrap", "--variant=apt", *[f"--dpkgopt=path-{each}" for each in _SLIM], release, str(unfinished), *sources)  # fmt: skip
        unfinished.rename(archive)
    if f"/{name}\n" not in _run(*_BUILDAH, "images", "--format", "{{.Name}}") + "\n":
        python = interpreters.install(_PYTHON)
        container = _run(*_BUILDAH, "from", "scratch")
        _run(*_BUILDAH, "add", container, str(archive), "/")
        # In /usr/local, its libraries would hide Debian's.
        _run(*_BUILDAH, "add", container, str(python.parents[1]), "/opt/conda")
        _run(*_BUILDAH, "add", container, _ADDITION, f"/opt/conda/lib/python{_PYTHON}/")
        link = ("ln", "-s", "/opt/conda/bin/python3", "/usr/local/bin/")
        _run(*_BUILDAH, "run", "--isolation", "chroot", container, *link)
        _run(*_BUILDAH, "commit", "--rm", container, name)
    return name


def _run(*command: str) -> str:
    """Run the command in its own mount namespace, so that no mount outlives it."""
    done = subprocess.run(["unshare", "--mount", *command], cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(command)} failed:\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}")
    return done.stdout.strip()


if __name__ == "__main__":
    print(built_image().root)
