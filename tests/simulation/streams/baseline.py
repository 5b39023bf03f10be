"""Plays today's scripts on release 0.6.0, in a process that runs this file in the release's checkout.

The release has its own cluster, clients and player, which know where its modules are. The files in `SHARED` replace its
own, so they must import only what both releases have.
"""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
from contextlib import AbstractContextManager
from importlib import import_module, util
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from tests.simulation.streams.transcript import Transcript

PACKAGE: Final = "tests.simulation.streams"
SHARED: Final = ("transcript", "writers", "consumers", "scene", "script", "stories")
"""Each imports only those before it."""
WAYS: Final = ("COMPILED", "GENERAL")
"""The release served these APIs on two paths. It took the first where it could."""


class Baseline(AbstractContextManager["Baseline"]):
    def __init__(self) -> None:
        from tests.support.release import RELEASE_0_6_0, release  # the release's own file does not know its commit

        directory = release(RELEASE_0_6_0).directory
        # Today's interpreter, because the release is installed without the packages of the tests.
        self._child = subprocess.Popen(
            [sys.executable, "-P", __file__],
            cwd=directory,
            env=os.environ | {"PYTHONPATH": str(directory), "RAFTKAFKA_COMPILED": "1"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )

    def play(self, script: int | str, way: str) -> Transcript:
        """`script` is a seed, or the name of a story."""
        pickle.dump((script, way), self._child.stdin)
        self._child.stdin.flush()
        return pickle.load(self._child.stdout)

    def __exit__(self, *_: object) -> None:
        self._child.communicate()


def _serve() -> None:
    assert import_module("raftkafka").__version__ == "0.6.0"
    for name in SHARED:
        spec = util.spec_from_file_location(f"{PACKAGE}.{name}", Path(__file__).with_name(f"{name}.py"))
        sys.modules[spec.name] = module = util.module_from_spec(spec)
        spec.loader.exec_module(module)
    from tests.simulation.streams import playing
    from tests.simulation.streams.script import play_of
    from tests.simulation.streams.stories import story
    from tests.simulation.streams.transcript import transcript_of

    with os.fdopen(os.dup(1), "wb") as answers:
        os.dup2(2, 1)  # the run may print
        while sys.stdin.buffer.peek(1):
            script, way = pickle.load(sys.stdin.buffer)
            played = story(script) if isinstance(script, str) else play_of(script)
            pickle.dump(transcript_of(playing.play(played, playing.Way[way])), answers)
            answers.flush()


if __name__ == "__main__":
    _serve()
