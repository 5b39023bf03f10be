"""`make dist`: builds an archive for offline installation, with wheels, units, `install.sh` and checksums.

raftkafka's wheel contains compiled modules, so the archive fits only the Python version and processor that built it.
`ARCHIVE` records both, and `install.sh` checks them. The build is reproducible for the same sources and dependency
wheels: times, owners and order are fixed.
"""

from __future__ import annotations

import argparse
import gzip
import hashlib
import io
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]
LOCKED: Final = dict.fromkeys(("PIP_CONSTRAINT", "PIP_BUILD_CONSTRAINT"), (ROOT / "requirements.lock").as_uri())
"""Environment variables that hold pip, and the builds that it starts, to the locked versions."""
SOURCES: Final = (
    "raftkafka",
    "deploy",
    "ops",
    "docs",
    "pyproject.toml",
    "requirements.lock",
    "setup.py",
    "MANIFEST.in",
    "README.md",
    "LICENSE",
)
FROM_DEPLOY: Final = (
    "README.md",
    "install.sh",
    "uninstall.sh",
    "prerequisites.sh",
    "raftkafka-logins@.service",
    "raftkafka@.service",
    "raftkafka.target",
    "restart-steps.conf",
    "server-1.properties",
    "server-2.properties",
    "server-3.properties",
    "sysusers.conf",
    "tmpfiles.conf",
)
GENERATED: Final = "raftkafka/model/compiled/generated.zip"
_WITHOUT_BUILT: Final = shutil.ignore_patterns("__pycache__", "*.so", "*.py[cod]", Path(GENERATED).name)
EPOCH: Final = 1577836800
"""The timestamp of all files: the start of 2020, which every zip tool accepts."""


class DistError(Exception):
    """A build, or a test of its result, has failed. The message is one line."""


def main() -> int:
    parser = argparse.ArgumentParser(description="Build the archive of wheels for machines without a registry.")
    parser.add_argument("--output", type=Path, default=ROOT / "dist", help="directory of the archive (default: dist)")
    options = parser.parse_args()
    try:
        print(build(options.output))
    except DistError as error:
        print(f"make dist: {error}", file=sys.stderr)
        return 1
    return 0


def build(output: Path) -> Path:
    """Build and pack the wheels, and return the path of the archive."""
    with tempfile.TemporaryDirectory() as scratch:
        content = Path(scratch) / "content"
        wheels = content / "wheels"
        wheels.mkdir(parents=True)
        make_wheels(Path(scratch) / "source", wheels, extras="[registry,otel]")
        version = version_of(wheels)
        for name in FROM_DEPLOY:
            shutil.copy(ROOT / "deploy" / name, content / name)
        for name in ("bundle", "three-machines"):
            shutil.copytree(ROOT / "deploy" / name, content / name, ignore=shutil.ignore_patterns("__pycache__"))
        shutil.copy(ROOT / "docs" / "operations" / "deploying.md", content)
        shutil.copy(ROOT / "LICENSE", content / "LICENSE")
        return pack(content, output, version=version)


def _copy_sources(source: Path) -> None:
    """Copy the package's sources to the new directory `source`, without the output of earlier builds."""
    source.mkdir()
    for name in SOURCES:
        origin = ROOT / name
        if origin.is_dir():
            shutil.copytree(origin, source / name, ignore=_WITHOUT_BUILT)
        else:
            shutil.copy(origin, source / name)


def make_wheels(source: Path, wheels: Path, *options: str, extras: str = "") -> None:
    """Build raftkafka's wheel from a copy of the sources, and fetch the wheels of its locked dependencies."""
    _copy_sources(source)
    pip = [sys.executable, "-m", "pip", "--disable-pip-version-check", "--quiet"]
    built = subprocess.run(
        [*pip, "wheel", "--use-pep517", *options, "--wheel-dir", str(wheels), f"{source}{extras}"],
        # Omit debug information, which contains the build directory, and this machine's other flags.
        env={**os.environ, **LOCKED, "SOURCE_DATE_EPOCH": str(EPOCH), "CFLAGS": "-O2 -g0"},
        check=False,
    )
    if built.returncode:
        raise DistError("pip could not build or fetch the wheels, see above")


def version_of(wheels: Path) -> str:
    """Check that raftkafka's wheel is complete, and return its version."""
    [ours] = wheels.glob("raftkafka-*.whl")
    with zipfile.ZipFile(ours) as wheel:
        names = wheel.namelist()
    if missing := sorted(_files() - set(names)):
        raise DistError(f"the wheel lacks {missing[0]}" + (f" and {len(missing) - 1} more" if missing[1:] else ""))
    if GENERATED not in names:  # setup.py adds it together with all modules
        raise DistError("the modules were not compiled: that needs CPython 3.15 with its headers, and a C compiler")
    return ours.name.split("-")[1]


def _files() -> set[str]:
    """The files of the package apart from compiled modules: sources, the console's pages, and what `rk deploy` needs."""
    found = [path for path in (ROOT / "raftkafka").rglob("*") if path.is_file() and "__pycache__" not in path.parts]
    rules = {f"raftkafka/operations/deploy/rules/{path.name}" for path in ROOT.glob("ops/prometheus/rules/*.yml")}
    kit = {f"raftkafka/operations/deploy/kit/{name}" for name in (*FROM_DEPLOY, "agent.py", "bundle/__main__.py")}
    runbooks = {f"raftkafka/console/runbook_copies/{path.name}" for path in ROOT.glob("ops/runbooks/*.md")}
    sources = {path.relative_to(ROOT).as_posix() for path in found if path.suffix not in {".so", ".pyc"}}
    return (rules | kit | runbooks | sources | {"raftkafka/operations/deploy/requirements.lock"}) - {GENERATED}


def tag() -> str:
    """Python and processor, as `install.sh` names them."""
    return f"{sys.implementation.name}-{sys.version_info[0]}.{sys.version_info[1]}-{platform.machine()}"


def pack(content: Path, output: Path, *, version: str) -> Path:
    """Add `ARCHIVE` and checksums to `content`, and pack it reproducibly."""
    (content / "ARCHIVE").write_text(f"version={version}\npython={tag()}\n", encoding="utf-8")
    files = sorted(path.relative_to(content).as_posix() for path in content.rglob("*") if path.is_file())
    sums = [f"{hashlib.sha256((content / name).read_bytes()).hexdigest()}  {name}\n" for name in files]
    (content / "SHA256SUMS").write_text("".join(sums), encoding="utf-8")
    name = f"raftkafka-{version}-{tag()}"
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for each in sorted([*files, "SHA256SUMS"]):
            archive.add(content / each, f"{name}/{each}", filter=_anonymous)
    output.mkdir(parents=True, exist_ok=True)
    path = output / f"{name}.tar.gz"
    path.write_bytes(gzip.compress(packed.getvalue(), mtime=0))
    return path


def _anonymous(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    member.mtime = EPOCH
    member.mode = 0o755 if re.search(r"\.sh$", member.name) else 0o644
    return member


if __name__ == "__main__":
    sys.exit(main())
