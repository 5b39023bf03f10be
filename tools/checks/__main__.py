"""Runs the parts of `.ci/run`, `make nightly` or `make release-check`, and prints one table."""

from __future__ import annotations

import argparse
import os
import secrets
import signal
import sys
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from types import ModuleType

from tools.checks import ci, nightly, release
from tools.checks.inputs import Inputs
from tools.checks.part import ROOT, Part
from tools.checks.record import DIGESTS, Record, source_of
from tools.checks.runner import Runner

LEVELS = {"ci": ci, "nightly": nightly, "release": release}
SHOWN_LINES = 150
"""How much of a failed part's log is printed."""


def main(arguments: Sequence[str], root: Path = ROOT) -> int:
    given = _parse(arguments)
    level, source = LEVELS[given.level], source_of(root)
    names = [part.name for part in level.PARTS]
    chosen = [level.PARTS[names.index(name)] for name in dict.fromkeys(given.parts or names)]
    if given.list:
        print(*map(_described, chosen), sep="\n")
        return 0

    saved = root / "build" / "checks" / given.level / "record.json"
    # A whole search resumes on later commits. A part that is named must answer for this source.
    counted = None if given.keep or (level is nightly and not given.parts) else source
    record = _record_of(level, saved, afresh=given.fresh)
    inputs = Inputs(ci.PARTS, root)
    if level is ci and not given.parts and (unchanged := list(filter(inputs.are_unchanged, names))):
        print(f"These parts have passed with the same inputs, and are left out: {' '.join(unchanged)}")
        chosen = [part for part in chosen if part.name not in unchanged]
    record.save(saved)
    seeds = dict.fromkeys(("RAFTKAFKA_SEED", "PYTHONHASHSEED"), str(record.seed))
    environment = {**_environment(root), **level.ENVIRONMENT, **seeds}
    runner = Runner(logs=saved.parent, environment=environment, jobs=given.jobs, limit_s=level.LIMIT_S, root=root)
    due = [part for part in chosen if record.verdict(part.name, counted) != "passed"]
    print(f"{len(due)} of {len(names)} parts run with RAFTKAFKA_SEED={record.seed}. Logs: {saved.parent}", flush=True)
    is_edited = False
    ended: dict[str, bool] = {}
    with suppress(KeyboardInterrupt), closing(runner.run(due)) as outcomes:
        for outcome in outcomes:
            is_edited = is_edited or (level is release and source_of(root) != source)
            record.add(outcome, f"{source}, edited" if is_edited else source)
            record.save(saved)
            ended[outcome.name] = outcome.has_passed
            print(f"{outcome.name}: {record.verdict(outcome.name, counted)} in {outcome.seconds:.0f} s", flush=True)

    verdicts = [record.verdict(part.name, counted) for part in chosen]
    for part, verdict in zip(chosen, verdicts, strict=True):
        if verdict == "FAILED" and (log := runner.log_of(part.name)).exists():
            print(f"\nThe end of {log}:", *log.read_text(errors="replace").splitlines()[-SHOWN_LINES:], sep="\n")
    print(f"\n{record.table(names, counted)}\n")
    # The release check runs CI's parts as CI does. Only this run's parts count: an earlier pass had other inputs.
    prefix = "" if level is ci else ci.PREFIX
    own = {name.removeprefix(prefix): has_passed for name, has_passed in ended.items() if name.startswith(prefix)}
    if level is nightly:  # its seeds differ, so a pass says nothing about CI, but a failure must not stay hidden
        own = {name: has_passed for name, has_passed in own.items() if not has_passed}
    if inputs.save(own):
        print(f"Commit {DIGESTS}, which tells later runs the parts that they can leave out.")
    print(f"parts: {verdicts.count('passed')} passed, {verdicts.count('FAILED')} failed")
    return 0 if set(verdicts) == {"passed"} else 1


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tools.checks", description=__doc__)
    parser.add_argument("level", choices=LEVELS)
    parser.add_argument("parts", nargs="*", default=[], help="run only these parts")
    parser.add_argument("--list", action="store_true", help="print the commands and run nothing")
    # One more than there are cores, because real nodes also wait for disks and time-outs.
    parser.add_argument("--jobs", type=int, default=(os.cpu_count() or 1) + 1, help="parts at a time")
    parser.add_argument("--fresh", action="store_true", help="forget an unfinished run")
    parser.add_argument("--keep", action="store_true", help="in the release check, count the passes of earlier commits")
    given = parser.parse_intermixed_args(arguments)
    names = [part.name for part in LEVELS[given.level].PARTS]
    if unknown := [name for name in given.parts if name not in names]:
        parser.error(f"there is no part {unknown[0]!r}. The parts are: {' '.join(names)}")
    if given.jobs < 1:
        parser.error("--jobs must be at least 1")
    return given


def _record_of(level: ModuleType, saved: Path, *, afresh: bool) -> Record:
    """A search keeps its seeds until every part has passed with them, so that a second run cannot dodge a failure."""
    earlier = Record.load(saved) if saved.exists() and not afresh and level is not ci else None
    if level is not nightly:
        return earlier if earlier is not None and earlier.seed == ci.SEED else Record(ci.SEED)
    if earlier is not None and any(earlier.verdict(part.name, None) != "passed" for part in level.PARTS):
        return earlier
    return Record(seed=10_000_000 + secrets.randbelow(100_000) * 10_000)


def _environment(root: Path) -> dict[str, str]:
    """The caller's environment, without the variables that would change what is checked."""
    dropped = ("RAFTKAFKA_", "PYTEST_", "MAKEFLAGS", "MFLAGS", "MAKELEVEL", "PYTHONDONTWRITEBYTECODE")
    kept = {name: value for name, value in os.environ.items() if not name.startswith(dropped)}
    tools = [root / ".tools" / name / "bin" for name in ("compose", "kubernetes")]
    path = os.pathsep.join(map(str, [Path(sys.executable).parent, os.environ["PATH"], *tools]))
    return {**kept, "PATH": path, "RAFTKAFKA_SKIPS": "refused", "RAFTKAFKA_STRICT_BUILD": "1"}


def _described(part: Part) -> str:
    return "\n  ".join([part.name, *([f"make {part.needs}"] if part.needs else []), *part.commands])


if __name__ == "__main__":
    # A shell's background job inherits an ignored SIGINT, and would pass it on to the tests.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    sys.exit(main(sys.argv[1:]))
