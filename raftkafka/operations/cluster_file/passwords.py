"""Reads the passwords that a cluster file refers to, and finds those that must be set. No message contains a password."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import field
from pathlib import Path

from raftkafka._input_files import SECRETS, read_bounded
from raftkafka.client.admin.admin import Admin
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.text_files import decode
from raftkafka.operations.cluster_file.contents import User
from raftkafka.operations.terminal.output import counted, say


@frozen
class Passwords:
    """`base` is the directory of the cluster file. `directory` has a file for each user that names no other source."""

    base: Path
    directory: Path | None
    environment: Mapping[str, str] = field(repr=False)
    _known: dict[str, str] = field(default_factory=dict, repr=False)
    """A source is read once, because it may be a pipe."""

    def has_source(self, name: str, user: User) -> bool:
        """A source that the file names counts even if it is missing. `directory` need not have every user."""
        if user.password_env is not None or user.password_file is not None:
            return True
        if self.directory is None or not _is_file_name(name):
            return False
        try:
            (self.directory / _as_path(name)).lstat()
        except OSError as error:
            return not isinstance(error, FileNotFoundError)
        return True

    def of(self, name: str, user: User) -> str:
        """Raises ValueError."""
        if name not in self._known:
            self._known[name] = self._read(name, user)
        return self._known[name]

    def _read(self, name: str, user: User) -> str:
        if user.password_env is not None:
            return _checked(self.environment.get(user.password_env), f"the variable {user.password_env}")
        if user.password_file is not None:
            return _first_line(self.base / _as_path(user.password_file))
        if self.directory is None:
            raise ValueError("add password-file or password-env, or use --password-dir")
        if not _is_file_name(name):
            raise ValueError("no file in --password-dir can have this name, so add password-file or password-env")
        return _first_line(self.directory / _as_path(name))


async def outdated(admin: Admin, users: Mapping[str, User], passwords: Passwords, *, only_compares: bool) -> set[str]:
    """The existing `users` whose password must be set. Raises ApiError.

    If a password cannot be read or compared, a run must set it or fail. A run that `only_compares` says what it leaves out.
    """
    readable, unreadable = {}, set()
    for name, user in users.items():
        try:
            if passwords.has_source(name, user):
                readable[name] = passwords.of(name, user)
        except ValueError as error:
            if only_compares:
                say(f"the password of user {name} is not compared: {error}")
            else:
                unreadable.add(name)
    if passwords.directory is not None and (kept := [it for it in users if not passwords.has_source(it, users[it])]):
        say(f"--password-dir has no file for {counted(len(kept), 'existing user')}, such as {kept[0]}: no new password")
    try:
        return unreadable | await admin.differing_passwords(readable)
    except ApiError as error:
        if error.code not in (ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ErrorCode.UNSUPPORTED_VERSION):
            raise
        is_old = error.code is ErrorCode.UNSUPPORTED_VERSION
        why = (
            "a broker runs a release that cannot compare passwords"
            if is_old
            else "your user needs alter on the cluster"
        )
    if only_compares:
        say(f"{counted(len(readable), 'password')} cannot be compared: {why}")
        return set()
    say(f"{counted(len(readable), 'password')} cannot be compared, and must be set again: {why}")
    say("a user without password-file, password-env or a file in --password-dir keeps its password")
    return unreadable | set(readable)


def _is_file_name(name: str) -> bool:
    return "/" not in name and "\0" not in name and name not in (".", "..")


def _as_path(name: str) -> str:
    """A file has its name in UTF-8 if the locale cannot encode it."""
    try:
        return os.fsdecode(os.fsencode(name))
    except UnicodeEncodeError:
        return os.fsdecode(name.encode())


def _first_line(path: Path) -> str:
    try:
        text = decode(read_bounded(path, SECRETS)).password()
    except OSError as error:
        raise ValueError(f"{path}: {error.strerror}") from error
    except ValueError as error:
        raise ValueError(f"{path} {error}") from error
    return _checked(text, f"the first line of {path}")


def _checked(text: str | None, source: str) -> str:
    if text is None:
        raise ValueError(f"{source} is not set")
    try:
        password = text.encode(errors="surrogateescape").decode().rstrip("\r\n")  # The locale may be ASCII.
    except UnicodeError:
        raise ValueError(f"{source} is not in UTF-8") from None
    if not password:
        raise ValueError(f"{source} is empty")
    return password
