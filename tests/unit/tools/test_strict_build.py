"""A warning or an error in one C file fails CI's build. A user's build goes on, and keeps every module that compiles."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys

import pytest

from tools.lock import ROOT

pytestmark = pytest.mark.long

SOURCES = {"clean": "int one;\n", "warning": "#warning a new compiler\n", "error": "#error a missing header\n"}


@pytest.mark.parametrize(
    ("strict", "kind", "passes", "is_built"),
    [
        ("", "warning", True, True),
        ("", "error", True, False),
        ("1", "clean", True, True),
        ("1", "warning", False, False),
    ],
)
def test_only_a_strict_build_fails(tmp_path, strict, kind, passes, is_built):
    modules = [tmp_path / path.relative_to(ROOT) for path in ROOT.glob("raftkafka/**/*.c")]
    for path in modules:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.with_suffix(".pyi").touch()
        path.write_text(SOURCES[kind if path.stem == "_codec" else "clean"])
    for name in ("setup.py", "raftkafka/compiled/__init__.py"):
        shutil.copy(ROOT / name, tmp_path / name)
    environment = {**os.environ, "RAFTKAFKA_STRICT_BUILD": strict}
    done = subprocess.run([sys.executable, "setup.py", "build_ext"], cwd=tmp_path, env=environment, capture_output=True)
    assert (done.returncode == 0) == passes, done.stderr
    built = {path.name.partition(".")[0] for path in tmp_path.rglob("*.so")}
    assert ("_codec" in built) == is_built
    if passes:
        assert built | {"_codec"} == {path.stem for path in modules}
