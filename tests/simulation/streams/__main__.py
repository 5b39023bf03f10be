"""Plays generated streams of frames on today's nodes and on release 0.6.0, and prints what differs."""

from __future__ import annotations

import argparse
import sys

from tests.simulation.streams.baseline import Baseline
from tests.simulation.streams.comparing import findings_of
from tests.simulation.streams.playing import play
from tests.simulation.streams.script import play_of
from tests.simulation.streams.transcript import transcript_of

SHOWN_MAX = 3


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.streams", description=__doc__)
    parser.add_argument("--seeds", type=int, default=10, help="how many seeds to play")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    options = parser.parse_args()
    failed = 0
    with Baseline() as baseline:
        for seed in range(options.first, options.first + options.seeds):
            findings = findings_of(seed, transcript_of(play(play_of(seed))), baseline)
            print(f"seed {seed}: {'FAILED' if findings else 'passed'}", *findings[:SHOWN_MAX], sep="\n  ", flush=True)
            failed += bool(findings)
    print(f"{failed} of {options.seeds} seeds failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
