"""`make test-machines`: boot the machines, and follow docs/operations/deploying.md on them."""

from __future__ import annotations

import argparse
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from tests.deployment.machines.life import Life
from tests.deployment.machines.logins import why_no_logins
from tests.deployment.machines.repairs import Repairs
from tests.deployment.machines.site import Site
from tests.deployment.machines.story import Story
from tests.deployment.machines.upgrade import Upgrade, previous_archive
from tests.deployment.systemd.archive import make_archive
from tests.deployment.systemd.machine import why_no_machine
from tests.support.console.browser import why_not as why_no_browser
from tests.support.faults.hosts import why_no_hosts
from tests.support.monitoring.prometheus_server import why_no_prometheus
from tests.support.plugins.skips import is_refused

STORIES = {"short": Story, "life": Life, "repairs": Repairs}


def main() -> int:
    parser = argparse.ArgumentParser(description="Deploy a secured cluster on three machines with a booted systemd.")
    parser.add_argument("--archive", type=Path, help="upgrade to this archive of `make dist` in place of making one")
    parser.add_argument(
        "--only",
        choices=[*STORIES, "upgrade"],
        help="one story; short is the beginning of life: the installation, a reboot, the console and the alerts",
    )
    options = parser.parse_args()
    if reason := why_no_machine() or why_no_hosts() or why_no_prometheus() or why_no_browser() or why_no_logins():
        print(f"skipped: {reason}", file=sys.stderr)
        return int(is_refused(reason))
    began = time.monotonic()
    for name in STORIES.keys() & ([options.only] if options.only else ["life", "repairs"]):
        with Site() as site:
            tell(site, STORIES[name](site).chapters())
    if options.only in (None, "upgrade"):
        with tempfile.TemporaryDirectory() as scratch:
            archive = options.archive or make_archive(Path(scratch, "present"))
            previous = previous_archive(Path(scratch, "previous"))
            with Site() as site:
                tell(site, Upgrade(site, archive, previous).chapters())
    print(f"\npassed in {time.monotonic() - began:.0f} s", flush=True)
    return 0


def tell(site: Site, chapters: Sequence[Callable[[], None]]) -> None:
    for chapter in chapters:
        print(f"\n## {chapter.__name__}", flush=True)
        began = time.monotonic()
        try:
            chapter()
        except Exception:
            print(site.last_words(), flush=True)
            raise
        print(f"({time.monotonic() - began:.0f} s)", flush=True)


if __name__ == "__main__":
    sys.exit(main())
