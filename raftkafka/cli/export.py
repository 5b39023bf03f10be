"""`rk export`. Layer 5."""

import click


@click.command()
def export() -> None:
    """Not available yet."""
    raise click.ClickException("this command is not available yet")
