"""`zookeeper-server-stop.sh`: there is no ZooKeeper that it could stop."""

from __future__ import annotations

import sys
from typing import NoReturn

from raftkafka.operations.terminal.ending import complain, guarded, open_standard_streams


def run() -> NoReturn:
    open_standard_streams()
    sys.exit(guarded(main, complain))


def main() -> int:
    """Exit code 0, as from `zookeeper-server-start.sh`: a command line that stops both goes on to the next step."""
    sys.stdout.write("No zookeeper server to stop\n")
    return 0
