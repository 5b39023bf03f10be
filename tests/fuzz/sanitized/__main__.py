"""Runs a command, and every node that it starts, with compiled modules built with AddressSanitizer and UBSan.

The exit code is 1 if any process has a finding, even one whose death the command ignores. The installed modules stay
as they are. Freed memory is kept in quarantine, so figures for memory and speed mean nothing in such a run.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.fuzz.sanitized import building


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.fuzz.sanitized", description=__doc__)
    parser.add_argument("program")
    parser.add_argument("arguments", nargs=argparse.REMAINDER)
    given = parser.parse_args()
    with TemporaryDirectory() as name:
        reports = Path(name)
        (reports / "loads").touch()
        environment = building.environment(f"log_path={reports / 'report'}")
        environment["SANITIZED_LOADS"] = str(reports / "loads")
        try:
            code = subprocess.call([given.program, *given.arguments], env=environment)
        except KeyboardInterrupt:
            code = 130
        texts = [path.read_text(errors="replace") for path in sorted(reports.glob("report.*"))]
        loads = [line.split() for line in (reports / "loads").read_text().splitlines()]
    findings = sum("ERROR" in text or "CHECK failed" in text for text in texts)
    processes, modules = len({pid for pid, _ in loads}), len({module for _, module in loads})
    print(*texts, f"{findings} findings in {processes} processes with {modules} sanitized modules", sep="\n")
    return 1 if findings or not loads else code


if __name__ == "__main__":
    sys.exit(main())
