"""The two steps that install.sh calls."""

from __future__ import annotations

import argparse
import grp
import pwd
import sys
from pathlib import Path
from typing import Final

from .contents import Bundle, BundleError
from .installation import Choices, Installation, Machine

USER: Final = "raftkafka"


def main() -> int:
    parser = argparse.ArgumentParser(description="A part of install.sh.")
    parser.add_argument("step", choices=["check", "install"], help="check prints the node id and the files to write")
    parser.add_argument("bundle", type=Path)
    parser.add_argument("--edited", default="")
    parser.add_argument("--replace-secrets", action="store_true")
    parser.add_argument("--skip-host-check", action="store_true")
    options = parser.parse_args()
    choices = Choices(
        edited=options.edited, replace_secrets=options.replace_secrets, skip_host_check=options.skip_host_check
    )
    try:
        bundle = Bundle(options.bundle)
        installation = Installation(bundle, Machine(), choices)
        if options.step == "check":
            print(bundle.node_id, *installation.due)
        else:
            installation.install(pwd.getpwnam(USER).pw_uid, grp.getgrnam(USER).gr_gid)
    except (BundleError, OSError) as error:
        print(f"install.sh: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
