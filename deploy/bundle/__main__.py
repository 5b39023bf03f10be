"""The steps that install.sh and `rk deploy --install` take on a machine."""

from __future__ import annotations

import argparse
import grp
import json
import pwd
import subprocess
import sys
from pathlib import Path

from . import builds, upkeep
from .contents import Bundle, BundleError
from .installation import Choices, Installation
from .machine import Machine
from .service import Service
from .upkeep import USER


def main() -> int:
    options = _parser().parse_args()
    try:
        options.run(options, Machine())
    except (BundleError, OSError, subprocess.CalledProcessError) as error:
        print(*getattr(error, "details", ()), f"install.sh: {error}", sep="\n", file=sys.stderr)
        return 1
    return 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description="A part of install.sh.")
    steps = parser.add_subparsers(dest="step", required=True)
    for name in ("check", "plan", "install"):
        step = steps.add_parser(name)
        step.set_defaults(run=_with_bundle)
        step.add_argument("bundle", type=Path)
        step.add_argument("--edited", default="")
        for flag in ("--replace-secrets", "--skip-host-check", "--join", "--found-again"):
            step.add_argument(flag, action="store_true")
    for name in ("choose-build", "seal-build", "prove-build"):
        step = steps.add_parser(name)
        step.set_defaults(run=_with_build)
        step.add_argument("build")
        step.add_argument("--starts-node", action="store_true")
    for name in (
        "facts",
        "note",
        "remember",
        "restart",
        "wait",
        "set-secrets",
        "end-rotation",
        "lacks-share",
        "has-share",
        "retire",
    ):
        step = steps.add_parser(name)
        step.set_defaults(run=_with_node)
        step.add_argument("node", type=int)
        step.add_argument("argument", nargs="?")
    return parser


def _with_bundle(options: argparse.Namespace, machine: Machine) -> None:
    choices = Choices(
        edited=options.edited,
        replace_secrets=options.replace_secrets,
        skip_host_check=options.skip_host_check,
        join=options.join,
        found_again=options.found_again,
    )
    bundle = Bundle(options.bundle)
    installation, service = Installation(bundle, machine, choices), Service(machine, bundle.node_id)
    if options.step == "check":
        print(bundle.node_id, *installation.due)
    elif options.step == "plan":
        plan = {"files": installation.due, "keys": installation.changed_keys, "restarts": installation.needs_restart}
        print(json.dumps(plan))
    else:
        mark = service.mark_outdated if installation.needs_restart else lambda: None
        mark()
        installation.install(pwd.getpwnam(USER).pw_uid, grp.getgrnam(USER).gr_gid)
        mark()


def _with_build(options: argparse.Namespace, machine: Machine) -> None:
    place = machine.opt / "versions" / options.build
    match options.step:
        case "choose-build":
            print(*builds.choose(machine, options.build, starts_node=options.starts_node))
        case "seal-build":
            builds.seal(place)
        case "prove-build":
            builds.check(place)
            builds.prove(place)


def _with_node(options: argparse.Namespace, machine: Machine) -> None:
    match options.step:
        case "facts":
            print(json.dumps(upkeep.facts(machine, options.node)))
        case "note":
            upkeep.note(machine, options.argument, (0, grp.getgrnam(USER).gr_gid))
        case "remember":
            Service(machine, options.node).remember()
        case "restart":
            Service(machine, options.node).restart(float(options.argument))
        case "wait":
            Service(machine, options.node).wait(float(options.argument))
        case "set-secrets":
            upkeep.set_secrets(machine, options.node, Path(options.argument), (0, grp.getgrnam(USER).gr_gid))
        case "end-rotation":
            upkeep.end_rotation(machine)
        case "lacks-share" | "has-share":
            upkeep.note_share(machine, is_lacking=options.step == "lacks-share")
        case "retire":
            upkeep.retire(machine, options.node)


if __name__ == "__main__":
    sys.exit(main())
