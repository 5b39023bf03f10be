"""`rk deploy`. Layer 5."""

import click


@click.command()
def deploy() -> None:
    """Not available yet."""
    raise click.ClickException("this command is not available yet")
