#!/usr/bin/env bash
# What a machine needs for raftkafka, and which of its distribution's packages have it. This file changes nothing.
# install.sh takes its functions from here, and `rk deploy --install` runs `report` on each host.

os_field() { sed -n "s/^$1=//p" "${OS_RELEASE:-/etc/os-release}" 2>/dev/null | tr -d "\"'"; }

# remedy python|venv|compiler|PACKAGE [PYTHON]: the command that installs it
remedy() {
  local system name=''
  system=" $(os_field ID) $(os_field ID_LIKE) "
  # Packages complete only the distribution's own Python. Other builds come with venv and headers.
  [[ ! ${2:-} ]] || name=$("$2" -c 'import sys; print("python%d.%d" % sys.version_info[:2] if sys.base_prefix == "/usr" else "")')
  if [[ $1 == python || ($1 == venv && ! $name) ]]; then
    if [[ $(os_field ID) == fedora ]]; then
      echo "dnf install python3.15"
    elif [[ $(apt-cache show python3.15-venv 2>/dev/null) == Package:* ]]; then
      echo "apt install python3.15 python3.15-venv"
    else
      echo "install Python 3.15 with venv as /usr/local/bin/python3.15 (see docs/operations/platforms.md)"
    fi
    return
  fi
  case $system in
    *' debian '* | *' ubuntu '*)
      case $1 in
        venv) echo "apt install $name-venv" ;;
        compiler) echo "apt install gcc libc6-dev${name:+ $name-dev}" ;;
        *) echo "apt install $1" ;;
      esac ;;
    *' rhel '* | *' fedora '* | *' centos '*)
      case $1 in
        venv) echo "dnf install $name-pip" ;;
        compiler) echo "dnf install gcc${name:+ $name-devel}" ;;
        *) echo "dnf install $1" ;;
      esac ;;
    *)
      case $1 in
        compiler) echo "install a C compiler and Python's headers" ;;
        *) echo "install $1" ;;
      esac ;;
  esac
}

has_ensurepip() { "$1" -c 'import ensurepip, venv' 2>/dev/null; }

# Why a service cannot use this interpreter. Units run with ProtectHome=yes, so they see none in a home directory (pyenv, uv).
# The program runs on any Python, including 2.7.
unfit() {
  command -v "$1" >/dev/null || { echo "$1 is not installed"; return; }
  "$1" -c '
import os, sys
name = sys.executable
seen = [os.path.realpath(name), getattr(sys, "base_prefix", "")]
if sys.version_info < (3, 15):
    print("%s is Python %d.%d, 3.15 or newer is needed" % (name, sys.version_info[0], sys.version_info[1]))
elif any(each.startswith(("/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/")) for each in seen):
    print("%s is in a directory that services do not see: %s" % (name, seen[0]))
' 2>/dev/null </dev/null || echo "$1 does not run"
}

# choose_python [CANDIDATE]: prints the path of the first interpreter that fits, preferably one with ensurepip; or fails with the reason
choose_python() {
  local candidates=("${1:-}") each problem first='' chosen=''
  if [[ ! ${1:-} ]]; then
    # The first of a name on the PATH may be pyenv's, and the PATH of sudo may lack /usr/local/bin.
    mapfile -t candidates < <(PATH=$PATH:/usr/local/bin:/usr/bin type -aP python3.15 python3)
    ((${#candidates[@]})) || candidates=(python3.15)
  fi
  for each in "${candidates[@]}"; do
    problem=$(unfit "$each")
    first=${first:-$problem}
    [[ ! $problem ]] || continue
    if has_ensurepip "$each"; then chosen=$each && break; fi
    chosen=${chosen:-$each}
  done
  [[ $chosen ]] || { echo "$first: $(remedy python)"; return 1; }
  "$chosen" -c 'import sys; print(sys.executable)'
}

# A login script may have left a line open.
fact() { printf '\n#rk-deploy %s %s\n' "$1" "$2"; }

# report HOST...: one line for each fact. The hosts are those that this machine must find.
report() {
  local python host unknown=''
  if [[ $(id -u) -eq 0 ]]; then
    fact root direct
  elif ! command -v sudo >/dev/null; then
    fact missing "$(id -un) is not root, and there is no sudo: $(remedy sudo)"
  elif sudo -n true 2>/dev/null; then
    fact root sudo
  else
    fact root password
  fi
  fact identity "$(uname -n) $(cat /proc/sys/kernel/random/boot_id 2>/dev/null)"
  fact time "$(date +%s)"
  [[ -d /run/systemd/system ]] || fact missing "the machine does not run systemd"
  for host in "$@"; do
    getent ahosts "$host" >/dev/null || [[ $host == *:* ]] || unknown+=${unknown:+, }$host
  done
  [[ ! $unknown ]] || fact missing "it cannot resolve $unknown: name each host as in DNS or /etc/hosts, not by an SSH alias"
  python=$(choose_python "") || { fact missing "$python"; return; }
  fact python "$python"
  fact suffix "$("$python" -c 'import sysconfig; print(sysconfig.get_config_var("EXT_SUFFIX"))')"
  fact libc "$(getconf GNU_LIBC_VERSION 2>/dev/null)"
  fact machine "$(uname -m)"
  fact get-python "$(remedy python)"
  { command -v cc && "$python" -c 'import os, sysconfig; os.stat(sysconfig.get_path("include") + "/Python.h")'; } &>/dev/null ||
    fact compiler "$(remedy compiler "$python")"
}
