"""Sends requests with extreme numbers and odd or long text to simulated clusters, and prints the faults."""

import argparse
import sys

from tests.extremes.run import STORIES, run

parser = argparse.ArgumentParser(prog="python -m tests.extremes", description=__doc__)
parser.add_argument("stories", nargs="*", help=f"default: {' '.join(STORIES)}")
parser.add_argument("--seed", type=int, default=0, help="the first seed")
parser.add_argument("--seeds", type=int, default=1, help="the number of seeds")
arguments = parser.parse_args()
count = 0
for name in arguments.stories or STORIES:
    for seed in range(arguments.seed, arguments.seed + arguments.seeds):
        for fault in run(name, seed).faults:
            count += 1
            sys.stdout.write(f"{name} --seed {seed}: {fault}\n")
sys.stdout.write(f"{count} faults\n")
sys.exit(bool(count))
