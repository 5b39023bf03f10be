"""`rk apply`. Layer 5."""

import click


@click.command()
def apply() -> None:
    """Not available yet."""
    raise click.ClickException("this command is not available yet")
