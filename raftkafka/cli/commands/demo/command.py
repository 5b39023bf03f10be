"""`rk demo`: three nodes, a real log, one crash, and a comparison of what went in with what came out."""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path

import click

from raftkafka.cli.commands.up import stop_on_term
from raftkafka.operations.terminal.output import say


@click.command()
@click.option(
    "--log", type=click.Path(path_type=Path), help="The text file to stream; default: the largest log on this machine."
)
@click.option(
    "--lines",
    metavar="N",
    type=click.IntRange(1_000, 5_000_000),
    default=200_000,
    show_default=True,
    help="The number of lines; a shorter file is repeated.",
)
@click.option(
    "--directory",
    type=click.Path(path_type=Path),
    default=".demo",
    show_default=True,
    help="Where the nodes keep their files.",
)
@click.option("--keep", is_flag=True, help="Keep the nodes' files afterwards.")
@click.option("--hold", is_flag=True, help="Leave the nodes running until Ctrl-C, to look around.")
def demo(log: Path | None, lines: int, directory: Path, keep: bool, hold: bool) -> int:
    """Show that a cluster survives a crash.

    Streams a log through three nodes, kills one halfway, and compares the output with the input.
    """
    from raftkafka.cli.commands.demo.log import choose, lines_of
    from raftkafka.cli.commands.demo.run import Demonstration
    from raftkafka.operations.terminal.progress import Story

    story = Story()
    chosen = choose(log)
    if chosen.note:
        story.tell(chosen.note)
    wanted = lines_of(chosen.path, lines)
    story.tell(f"{len(wanted)} lines of {chosen.path}, repeated if the file is shorter")
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    here = Path(tempfile.mkdtemp(prefix="run-", dir=directory)).absolute()
    stop_on_term()
    leave = True
    try:
        equal = Demonstration(directory=here, story=story, hold=hold).run(wanted)
        leave = keep or not equal
    except KeyboardInterrupt, BrokenPipeError:
        leave = keep
        raise
    finally:
        # Keep the files after a failure, for diagnosis. Ctrl-C and a closed pipe are not failures.
        if leave:
            say(f"everything is left in {here}")
        else:
            shutil.rmtree(here)
    return 0 if equal else 1
