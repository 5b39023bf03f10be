"""A real sshd on each host. The administrator logs in with a key, as a user who may use sudo."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Final

from tests.deployment.systemd.machine import PYTHON_LINK, Machine

USER: Final = "deployer"
_CONFIG: Final = (
    f"Host *\n  User {USER}\n  StrictHostKeyChecking no\n  UserKnownHostsFile /dev/null\n  LogLevel error\n"
)


def why_no_logins() -> str | None:
    is_whole = Path("/usr/sbin/sshd").exists() and shutil.which("sudo") and shutil.which("kcat")
    return None if is_whole else "needs the packages openssh-server, sudo and kcat"


def prepare_client(admin: Machine) -> None:
    admin.run("rm", "-rf", "/root/.ssh")
    admin.run("mkdir", "-m", "700", "/root/.ssh")
    admin.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/root/.ssh/id_ed25519")
    admin.path("/root/.ssh/config").write_text(_CONFIG)


def prepare_server(host: Machine, admin: Machine) -> None:
    """The login script prints a text, and leaves its line open."""
    script = f"""
        useradd --create-home --shell /bin/bash {USER}
        install -d -m 700 -o {USER} /home/{USER}/.ssh
        cat > /home/{USER}/.ssh/authorized_keys
        echo 'printf Welcome' > /home/{USER}/.bashrc
        echo '{USER} ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/{USER}
        systemctl enable --quiet --now ssh
    """
    host.run("bash", "-ec", script, stdin=admin.path("/root/.ssh/id_ed25519.pub").read_text())


def remove_ensurepip(host: Machine) -> None:
    """Debian keeps it in a package that servers often lack."""
    host.run(PYTHON_LINK, "-c", "import ensurepip, shutil; shutil.rmtree(ensurepip.__path__[0])")


def hurry_compiler(host: Machine) -> None:
    """With optimization, all modules take minutes of processor time, and on a busy machine more than a command may."""
    script = r"""
        cc=$(type -P cc)
        mv "$cc" "$cc-real"
        printf '#!/bin/sh\nexec %s "$@" -O0\n' "$cc-real" > "$cc"
        chmod 755 "$cc"
    """
    host.run("bash", "-ec", script)


def remove_compiler(host: Machine) -> None:
    host.run("bash", "-c", "type -aP cc gcc | xargs rm -f")
