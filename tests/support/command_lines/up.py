"""A running `rk up` on ports of its own."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

from tests.support.nodes.ports import claim_block
from tests.support.rk import command, script
from tests.support.waiting import PATIENCE_S, wait_until

PORT = claim_block(range(29_000, 32_000, 200)) + 1
"""Above the ports of `tests.support.nodes.ports` and of the frozen links, because `rk up` needs consecutive ports."""
SERVERS = f"127.0.0.1:{PORT}"


class Up:
    """`rk up` with its standard output and errors in a file."""

    def __init__(self, directory: Path, *arguments: str) -> None:
        self.out = directory / "said"
        words = ["up", "--data-dir", directory / "data", "--port", PORT, "--http-port", PORT + 50, *arguments]
        line = command(*words, program=script("rk"))
        with self.out.open("wb") as out:
            self.process = subprocess.Popen(line, stdout=out, stderr=out, stdin=subprocess.DEVNULL)
        self.hears("try: rk topic create")

    def __enter__(self) -> Up:
        return self

    def __exit__(self, *error: object) -> None:
        self.process.terminate()
        assert self.process.wait(PATIENCE_S) == 0

    def hears(self, text: str) -> None:
        def said() -> str:
            return self.out.read_text(encoding="utf-8")

        try:
            wait_until(lambda: text in said() or self.process.poll() is not None, lambda: f"{text!r} is in {said()!r}")
            assert text in said(), f"{text!r} is not in {said()!r}"
        except AssertionError:
            self.process.kill()
            raise

    def nodes(self) -> dict[int, int]:
        """Process ids by node id."""
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text(encoding="ascii")
        commands = {
            int(child): Path(f"/proc/{child}/cmdline").read_text(encoding="utf-8") for child in children.split()
        }
        return {int(found[1]): child for child, text in commands.items() if (found := re.search(r"node-(\d)\.p", text))}
