"""`rk man`: the manual page, generated from the commands so that it is always current."""

from __future__ import annotations

from collections.abc import Iterator

import click

from raftkafka.cli.examples import EXAMPLES

_EXITS = (
    ("0", "Success. Also when Ctrl-C stops a command that runs indefinitely, such as rk consume or rk up."),
    ("1", "Failed; the last line on standard error says why."),
    ("2", "Wrong usage."),
    ("130", "Interrupted."),
)


@click.command()
def man() -> None:
    """Print this command's manual page.

    To read it: rk man | man -l -. To install it: rk man > ~/.local/share/man/man1/rk.1
    """
    import sys

    sys.stdout.write(page())


def page() -> str:
    """The page in roff (man(7))."""
    from raftkafka import __version__
    from raftkafka.cli.commands import root

    with click.Context(root, info_name="rk", **root.context_settings) as context:
        lines = [
            f'.TH RK 1 "" "raftkafka {_escaped(__version__)}" "raftkafka"',
            ".SH NAME",
            r"rk \- run and use a raftkafka cluster",
            ".SH SYNOPSIS",
            r".B rk",
            r".I COMMAND",
            r"[\fIOPTIONS\fR] [\fIARGUMENTS\fR]",
            ".SH DESCRIPTION",
            "\n.PP\n".join(map(_escaped, (root.help or "").split("\n\n"))),
            ".SH COMMANDS",
            *_commands(root, context),
            ".SH EXIT STATUS",
        ]
    for code, meaning in _EXITS:
        lines += [".TP", f".B {code}", _escaped(meaning)]
    lines += [
        ".SH ENVIRONMENT",
        ".TP",
        ".B RK_BOOTSTRAP_SERVER",
        _escaped("The default for --bootstrap-server: host:port, comma separated."),
        ".TP",
        ".B RK_COMMAND_CONFIG",
        _escaped("The default for --command-config."),
        ".TP",
        ".B RK_PROFILE",
        _escaped("The default for --profile, unless an option names a cluster. It excludes the two variables above."),
        ".SH FILES",
        ".TP",
        ".B $XDG_CONFIG_HOME/raftkafka/profiles",
        _escaped("The profiles. XDG_CONFIG_HOME is ~/.config by default."),
        ".SH SEE ALSO",
        _escaped("Kafka's scripts, which are installed beside rk: kafka-topics.sh --help and the others."),
    ]
    return "\n".join(lines) + "\n"


def _commands(group: click.Group, context: click.Context) -> Iterator[str]:
    """Every runnable command, with groups before their subcommands."""
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command is not None, "the group has named it"
        with click.Context(command, info_name=name, parent=context) as inner:
            if isinstance(command, click.Group):
                yield from _commands(command, inner)
            elif not command.hidden:
                yield from _command(command, inner)


def _command(command: click.Command, context: click.Context) -> Iterator[str]:
    usage = " ".join(command.collect_usage_pieces(context))
    yield f'.SS "{_escaped(context.command_path)} {_escaped(usage)}"'
    paragraphs = (command.help or "").strip().split("\n\n")
    for number, paragraph in enumerate(paragraphs):
        if number:
            yield ".PP"
        if "\b" in paragraph:  # click's mark for lines that must not be wrapped
            rows = paragraph.replace("\b", "").strip().splitlines()
            yield "\n.br\n".join(rf"\f(CW{_escaped(row.strip())}\fR" for row in rows)
        else:
            yield _escaped(" ".join(paragraph.split()))
    for parameter in command.get_params(context):
        record = parameter.get_help_record(context)
        if record is not None and record[1] and "--help" not in parameter.opts:
            yield ".TP"
            yield f".B {_escaped(record[0])}"
            yield _escaped(" ".join(record[1].split()))
    for number, example in enumerate(EXAMPLES.get(context.command_path, ())):
        yield ".PP" if number == 0 else ".br"
        yield rf"\f(CW{_escaped(example)}\fR"


def _escaped(text: str) -> str:
    """Escape the characters that are special in roff."""
    escaped = text.replace("\\", r"\e").replace("-", r"\-").replace('"', r"\(dq")
    return rf"\&{escaped}" if escaped[:1] in {".", "'"} else escaped
