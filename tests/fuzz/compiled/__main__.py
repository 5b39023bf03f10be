"""Feeds the same mutated bytes to the sources and to their compiled code, which runs under AddressSanitizer and UBSan.

A target is a module in `targets/`. `MODULES` names the compiled modules that it covers, `seeds()` yields valid inputs,
and `run(content)` yields the results of one input. A finding is a difference, an unexpected exception, a hang or a crash.

Use `attempt` to turn a refusal into a result, and `exact` to put bytes where the sanitizer notices any access beyond
them. Lengths and checksums of mutated batches are repaired, unless the input's first byte says otherwise.
"""

from __future__ import annotations

import argparse
import os
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from importlib import import_module
from pathlib import Path
from random import Random
from typing import Final

from raftkafka.model.compiled.sources import SOURCES
from tests.fuzz.compiled.mutating import Branches, mutated
from tests.fuzz.compiled.sides import Sides
from tests.fuzz.sanitized import building
from tests.support.paths import ROOT

TARGETS: Final = sorted(path.stem for path in Path(__file__).with_name("targets").glob("[a-z]*.py"))
_FINDINGS: Final = ROOT / "build" / "fuzz"


def _inputs(seeds: Sequence[bytes], branches: Branches, chance: Random) -> Iterator[bytes]:
    """The seeds, and then mutations without an end. One that reaches a new branch is mutated further."""
    corpus = list(seeds)
    yield from seeds
    while True:
        content, known = mutated(corpus, chance), branches.count
        yield content
        if branches.count > known:
            corpus.append(content)


def _fuzz(name: str, sides: Sides, branches: Branches, options: argparse.Namespace) -> bool:
    """Return whether the target has passed."""
    seeds, began_s = list(sides.target.seeds()), time.process_time()
    branches.restart()
    for number, content in enumerate(_inputs(seeds, branches, Random(options.seed)), 1):
        if finding := sides.finding(content):
            _FINDINGS.mkdir(parents=True, exist_ok=True)
            (path := _FINDINGS / f"{name}-{options.seed}-{number}").write_bytes(content)
            print(f"{finding}\n{name} has a FINDING; repeat it with --replay {name} {path}", flush=True)
            return False
        used_s, mutations = time.process_time() - began_s, number - len(seeds)
        share = used_s * len(options.targets) / options.seconds
        if mutations == options.inputs or (options.inputs is None and mutations >= 0 and share >= 1):
            print(f"{name:12}{number:12,} inputs {used_s:6.0f} s {branches.count:6} branches", flush=True)
            break
    return True


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.fuzz.compiled", description=__doc__)
    parser.add_argument("--seconds", type=float, default=120, help="processor time of the sources, for all targets")
    parser.add_argument("--inputs", type=int, help="mutations for each target, instead of a time")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--targets", nargs="+", choices=TARGETS, default=TARGETS)
    parser.add_argument("--replay", nargs=2, metavar=("TARGET", "FILE"), help="run one input")
    options = parser.parse_args()
    environment = building.environment()
    if options.replay:
        with closing(Sides(options.replay[0], environment)) as sides:
            finding = sides.finding(Path(options.replay[1]).read_bytes())
        print(finding or "no finding")
        return int(bool(finding))
    branches, failed = Branches({import_module(name).__file__ for name in SOURCES}), []
    for name in options.targets:
        with closing(Sides(name, environment)) as sides:
            if not _fuzz(name, sides, branches, options):
                failed.append(name)
    print(f"FINDINGS by {', '.join(failed)}" if failed else "no findings")
    return int(bool(failed))


if __name__ == "__main__":
    if os.environ.get("RAFTKAFKA_COMPILED") != "0":
        os.execve(sys.executable, sys.orig_argv, os.environ | {"RAFTKAFKA_COMPILED": "0"})
    sys.exit(main())
