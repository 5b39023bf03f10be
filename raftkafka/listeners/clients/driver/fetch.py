"""The dispatch serves this API."""


def new_server(driver: object) -> None:
    return None
