#!/usr/bin/env bash
# Installs raftkafka for systemd: the program below /opt/raftkafka, units, the service user, directories, sample settings.
# With a bundle of `rk deploy`, it installs that node's files in place of the samples, and starts the node.
# Rerun it to upgrade. It restarts no node, and never overwrites edited settings, the secret or data unasked. See README.md.
set -euo pipefail
umask 022 # the service user reads what root writes here

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
readonly here opt=/opt/raftkafka etc=/etc/raftkafka units=/usr/local/lib/systemd/system

usage() {
  cat <<END
usage: install.sh [BUNDLE] [--from archive|checkout|registry] [--version X] [--python PATH] [--dry-run]

  BUNDLE      this machine's directory from 'rk deploy': install its node, start it, and enable it at boot
  --from      install from the wheels beside this script, the enclosing checkout, or pip's registry
              (default: the first that is available)
  --version   the version to install from the registry
  --python    the interpreter to use: 3.15 or newer, with venv (default: the first that fits)
  --dry-run   only print what would be done

With a bundle:
  --edited keep|replace   what happens to a file that was edited here and that the bundle changes (default: refuse)
  --replace-secrets       accept another secret or CA than this machine has, or an older certificate
  --skip-host-check       accept a bundle whose host is no address of this machine, as behind NAT
  --join                  never let this node found a cluster, although it is the machine's first
  --found-again           let this node found a new cluster, after all nodes have lost their data
END
}

fail() { echo "install.sh: $1" >&2; exit 1; }
say() { echo "$*"; }
run() { if [[ $dry ]]; then printf '+'; printf ' %q' "$@"; echo; else "$@"; fi; }

dry='' from='' version='' python='' bundle='' edited='' until='' own_pip='' choices=()
while (($#)); do
  case $1 in
    --dry-run) dry=1 ;;
    --replace-secrets | --skip-host-check | --join | --found-again) choices+=("$1") ;;
    # `rk deploy --install` has two more: --from deploy, and --until unpacked|installed.
    --from | --version | --python | --edited | --until)
      (($# >= 2)) || fail "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift ;;
    --help | -h) usage; exit 0 ;;
    -*) fail "unknown option $1 (--help lists them)" ;;
    *)
      [[ $1 ]] || fail "the name of the bundle is empty"
      [[ ! $bundle ]] || fail "a machine takes one bundle, not $bundle and $1"
      bundle=$1 ;;
  esac
  shift
done
case $edited in
  '') ;;
  keep | replace) choices+=(--edited "$edited") ;;
  *) fail "--edited: '$edited' is not one of keep, replace" ;;
esac
[[ $bundle || ${#choices[@]} -eq 0 ]] || fail "${choices[0]} needs a bundle"

[[ $dry || $(id -u) -eq 0 ]] || fail "must run as root (--dry-run shows what it would do)"
for tool in systemctl systemd-sysusers systemd-tmpfiles sha256sum; do
  command -v "$tool" >/dev/null || fail "$tool is not installed: this is for machines with systemd"
done

# Choose the source and a unique name for this build, so that the files of a running version never change.

if [[ ! $from ]]; then
  if [[ -d $here/wheels ]]; then from=archive; elif [[ -f $here/../pyproject.toml ]]; then from=checkout; else from=registry; fi
fi
case $from in
  archive)
    [[ -d $here/wheels && -f $here/ARCHIVE ]] || fail "--from archive: there are no wheels beside this script"
    (cd "$here" && sha256sum --quiet --strict --check SHA256SUMS) >/dev/null 2>&1 ||
      fail "the archive is damaged: 'sha256sum --check SHA256SUMS' in $here says where"
    version=$(sed -n 's/^version=//p' "$here/ARCHIVE")
    id=$version-$(sha256sum "$here/SHA256SUMS" | cut -c1-8) ;;
  checkout)
    source=$(cd "$here/.." && pwd)
    [[ -f $source/pyproject.toml && -f $source/raftkafka/__init__.py ]] || fail "--from checkout: $source is not a raftkafka checkout"
    version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' "$source/raftkafka/__init__.py")
    id=$version-$(cd "$source" && find pyproject.toml setup.py raftkafka ops/prometheus/rules -type f ! -name '*.so' ! -name '*.py[cod]' -print0 |
      sort -z | xargs -0 sha256sum | sha256sum | cut -c1-8) ;;
  registry)
    [[ $version ]] || fail "--from registry needs --version"
    [[ $version =~ ^[0-9A-Za-z.+!-]+$ ]] || fail "--version: '$version' is not a version number"
    id=$version ;;
  deploy)
    read -r id version <"$here/PROGRAM" ;;
  *) fail "--from: '$from' is not one of archive, checkout, registry" ;;
esac

# The interpreter

# shellcheck source=prerequisites.sh
source "$here/prerequisites.sh"
python=$(choose_python "$python") || fail "$python"
# Debian keeps ensurepip in a package of its own. Wheels come with their pip, so that the machine needs none.
venv=("$python" -m venv)
if [[ $from == archive || $from == deploy ]]; then
  venv+=(--without-pip)
  own_pip=$(compgen -G "$here/wheels/pip-*.whl") || true
else
  has_ensurepip "$python" || fail "$python cannot make virtual environments: $(remedy venv "$python")"
fi
if [[ $from == archive ]]; then
  found=$("$python" -c 'import platform, sys; print(f"{sys.implementation.name}-{sys.version_info[0]}.{sys.version_info[1]}-{platform.machine()}")')
  built=$(sed -n 's/^python=//p' "$here/ARCHIVE")
  [[ $found == "$built" ]] || fail "this archive is for $built, and $python is $found: use --python, or build one with 'make dist' there"
fi

# A wrong bundle is refused before anything changes.

installer=(env "PYTHONPATH=$here" "$python" -P -s -B -m bundle)
if [[ $bundle ]]; then
  plan=$("${installer[@]}" check "$bundle" "${choices[@]}") || exit 1
  read -r node due <<<"$plan"
  # A renewal from last year's archive must not downgrade the program.
  previous=$(readlink "$opt/bin") || true
  current=${previous#versions/} && current=${current%%[-/]*}
  if [[ $current =~ ^[0-9.]+$ ]] && ! printf '%s\n' "$current" "$version" | sort --version-sort --check=quiet; then
    fail "this machine has raftkafka $current, and this script installs $version: use the install.sh of $current"
  fi
fi

# The program

if [[ $from != deploy ]]; then # `rk deploy` has chosen for its plan
  chosen=$("${installer[@]}" choose-build "$id" --starts-node)
  read -r id damage <<<"$chosen"
  [[ ! $damage ]] || say "$damage"
fi
place=$opt/versions/$id
if [[ -e $place/.complete ]]; then
  say "raftkafka $id is there already"
else
  say "installing raftkafka $id into $place"
  run rm -rf "$place"
  run mkdir -p "$opt/versions"
  run "${venv[@]}" "$place"
  pip=("$place/bin/python" -P -m pip --disable-pip-version-check --quiet)
  # --isolated still reads /etc/pip.conf, which may have a target, a prefix or constraints.
  [[ ! $own_pip ]] || pip=(env "PYTHONPATH=$own_pip" PIP_CONFIG_FILE=/dev/null "${pip[@]}")
  case $from in
    archive | deploy) run "${pip[@]}" --isolated install --no-index --no-deps --ignore-installed "$here"/wheels/*.whl ;;
    checkout) run "${pip[@]}" install "${source}[registry]" --constraint "$source/requirements.lock" ;;
    registry) run "${pip[@]}" install "raftkafka[registry]==$version" ;;
  esac || fail "pip could not install raftkafka $version"
  [[ $from != deploy ]] || "$place/bin/python" -I "$here/bundle/compiling.py" || fail "the modules did not compile"
  run "${installer[@]}" seal-build "$id"
fi
if [[ $bundle && ! $dry ]]; then
  said=$("$place/bin/rk" broker --check -- "$bundle/server-$node.properties" 2>&1) || fail "the node would not start: $said"
fi
[[ $until != unpacked ]] || exit 0
# Switch the link atomically. Running nodes keep their version until they restart.
run ln -sfn "versions/$id/bin" "$opt/bin.new"
run mv -T "$opt/bin.new" "$opt/bin"
run install -D -m 0644 "$here/README.md" "$opt/share/doc/README.md"
if [[ ! -e /usr/local/bin/rk || $(readlink /usr/local/bin/rk) == "$opt/bin/rk" ]]; then
  run mkdir -p /usr/local/bin
  run ln -sfn "$opt/bin/rk" /usr/local/bin/rk
else
  say "/usr/local/bin/rk belongs to another installation and was not changed"
fi

# Units, user, directories

run install -D -m 0644 "$here/sysusers.conf" /usr/lib/sysusers.d/raftkafka.conf
run install -D -m 0644 "$here/tmpfiles.conf" /usr/lib/tmpfiles.d/raftkafka.conf
run install -D -m 0644 "$here/raftkafka@.service" "$units/raftkafka@.service"
run install -D -m 0644 "$here/raftkafka-logins@.service" "$units/raftkafka-logins@.service"
run install -D -m 0644 "$here/raftkafka.target" "$units/raftkafka.target"
steps=$units/raftkafka@.service.d/10-restart-steps.conf
if (($(systemctl --version | sed -n '1s/^systemd \([0-9]*\).*/\1/p') >= 254)); then
  run install -D -m 0644 "$here/restart-steps.conf" "$steps"
else
  run rm -f "$steps" # older versions do not support restart backoff
fi
run systemd-sysusers raftkafka.conf
run systemd-tmpfiles --create raftkafka.conf

# Earlier releases linked an enabled node only to raftkafka.target, so it stayed down after a reboot without that target.
for link in /etc/systemd/system/raftkafka.target.wants/raftkafka@*.service; do
  if [[ -L $link && ! -L /etc/systemd/system/multi-user.target.wants/${link##*/} ]]; then
    run systemctl enable --quiet "${link##*/}"
  fi
done

# Earlier releases let a deployed node found a cluster at any time.
for drop_in in /etc/systemd/system/raftkafka@*.service.d/10-bundle.conf; do
  if [[ -e $drop_in ]] && ! grep --quiet --no-messages RAFTKAFKA_FOUNDING_FILE "$drop_in"; then
    run sed --in-place '$a Environment=RAFTKAFKA_FOUNDING_FILE=/var/lib/raftkafka/node-%i/may-found' "$drop_in"
  fi
done

# The settings: those of the bundle, or the samples that are missing

create_samples() {
  for number in 1 2 3; do
    sample=server-$number.properties
    [[ -e $etc/$sample ]] || run install -m 0640 -o root -g raftkafka "$here/$sample" "$etc/$sample"
  done
  if [[ -e $etc/cluster.secret ]]; then
    return
  elif [[ $dry ]]; then
    say "+ (write 32 random bytes to $etc/cluster.secret)"
  else
    (umask 077 && "$python" -c 'import secrets; print(secrets.token_hex(32))' >"$etc/cluster.secret.new")
    chgrp raftkafka "$etc/cluster.secret.new"
    chmod 0640 "$etc/cluster.secret.new"
    mv -T "$etc/cluster.secret.new" "$etc/cluster.secret"
  fi
}

if [[ $bundle ]]; then
  [[ ! $dry ]] || say "files to write to $etc: ${due:-none}"
  run "${installer[@]}" install "$bundle" "${choices[@]}"
  run systemctl enable --quiet "raftkafka@$node" raftkafka.target
elif [[ ! -e $etc/bundle.json ]]; then
  create_samples
fi

if [[ -d /run/systemd/system ]]; then
  run systemctl daemon-reload
else
  say "systemd is not running: it will load the units at the next boot"
fi

# The node

[[ $until != installed ]] || exit 0
shown() { systemctl show --value --property "$1" "$2"; }

# Wait until the logins exist, so that the administrator's next command works. The first machine has to go on without.
wait_for_logins() {
  for ((tenths = 0; tenths < 300; tenths += 2)); do
    [[ $(shown ActiveState "raftkafka-logins@$node") != inactive ]] || return 0
    if ((tenths >= 30)) && [[ $(shown StatusText "raftkafka@$node") == "waiting for a majority"* ]]; then return 0; fi
    sleep 0.2
  done
  say "the node does not serve yet: see 'journalctl -u raftkafka@$node -u raftkafka-logins@$node'"
}

if [[ ! $bundle && -e $etc/bundle.json ]]; then
  say "done. Restart the node when 'rk cluster may-stop' allows it."
elif [[ ! $bundle ]]; then
  say "done. Settings: $etc/server-N.properties. The same $etc/cluster.secret has to be on every machine of the cluster."
  say "start:   systemctl enable --now raftkafka@1 raftkafka@2 raftkafka@3 raftkafka.target"
  say "upgrade: systemctl restart raftkafka@N, one after the other, each when 'rk cluster may-stop N' allows it"
elif [[ $dry || ! -d /run/systemd/system ]]; then
  [[ ! $dry ]] || run systemctl start "raftkafka@$node"
  say "done. Node $node starts at boot."
else
  before=$(shown ActiveState "raftkafka@$node")
  if ! systemctl start "raftkafka@$node"; then
    journalctl --quiet --no-hostname --lines=25 --unit="raftkafka@$node" >&2 || true
    fail "node $node did not start: 'journalctl -u raftkafka@$node' has its whole log"
  fi
  systemctl start "raftkafka-logins@$node" raftkafka.target
  wait_for_logins
  say "done. Node $node runs, and starts at boot: $(shown StatusText "raftkafka@$node")"
  if [[ $before == active && ($due == *.properties* || $due == *.secret* || $previous != "versions/$id/bin" || ${choices[*]} == *--found-again*) ]]; then
    say "It needs a restart for its new settings or program: 'systemctl restart raftkafka@$node', once 'rk cluster may-stop $node' allows it."
  fi
fi
