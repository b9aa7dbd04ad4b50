#!/bin/sh
# The steps of `millrace cluster apply` on a server: stage.sh FUNCTION ARGUMENT…
#
# This script lies in a folder beside the wanted files. The steps up to `report` change nothing outside that folder, and print one
# fact on each line. Every step can be repeated.
set -eu
stage=$(dirname "$0")
etc=/etc/millrace
records=/var/lib/millrace-nodes
umask 077
# systemd looks there too, but sudo may not.
PATH=/usr/local/sbin:/usr/local/bin:$PATH

fail() {
  echo "$*" >&2
  exit 1
}

unit_property() { systemctl show --value --property "$2" "millrace-$1"; }

# Prints the path of a program of the release that is to run.
program() {
  if [ -d "$stage/package" ]; then echo "$stage/package/usr/bin/$1"; else command -v "$1"; fi
}

# Before the package is installed, there is no such user.
as_node() {
  if id millrace >/dev/null 2>&1; then runuser -u millrace -- "$@"; else "$@"; fi
}

# A configuration may name files that only the server has. Those that a node cannot read are left out.
begin() {
  mkdir "$stage/etc"
  as_node tar -C $etc -ch . 2>/dev/null | tar -C "$stage/etc" -x --no-same-owner --no-same-permissions 2>/dev/null || true
}

# put NUMBER PATH: reads a file as base64.
put() {
  mkdir -p "$(dirname "$stage/etc/$2")"
  base64 -d >"$stage/etc/$2"
  cmp -s "$stage/etc/$2" "$etc/$2" || echo "file $1"
}

put_package() {
  base64 -d >"$stage/package.deb"
  command -v dpkg >/dev/null || fail "this machine has no dpkg; install the archive, and omit --package"
  wanted="millrace $(dpkg --print-architecture)"
  # shellcheck disable=SC2016
  given=$(dpkg-deb --show --showformat '${Package} ${Architecture}' "$stage/package.deb")
  [ "$given" = "$wanted" ] || fail "the package is $given, but this machine needs $wanted"
  dpkg-deb --extract "$stage/package.deb" "$stage/package"
  # Two builds may have one version.
  if ! dpkg-query --status millrace 2>/dev/null | grep -qx 'Status: .* ok installed' ||
    ! (cd "$stage/package" && find usr/bin usr/lib -type f -print0 | xargs -0 -I '{}' cmp -s '{}' '/{}'); then
    echo "package $(dpkg-deb --field "$stage/package.deb" Version)"
  fi
}

# report ROLE DATA_DIRECTORY…
report() {
  role=$1
  shift
  [ -n "$(program "millrace-$role")" ] || fail "Millrace is not installed; add --package FILE"
  if [ "$(unit_property "$role" ActiveState)" = active ]; then
    echo "running $role"
    cmp -s "/proc/$(unit_property "$role" MainPID)/exe" "$(program "millrace-$role")" || echo "other-program $role"
    [ "$(unit_property "$role" CanReload)" != yes ] || echo "can-reload $role"
  fi
  ! systemctl --quiet is-enabled "millrace-$role" 2>/dev/null || echo "enabled $role"
  [ ! -f "$etc/$role.properties" ] || echo "config $role $(base64 -w 0 "$etc/$role.properties")"
  for dir; do
    if [ -n "$(find "$dir/" -mindepth 1 -maxdepth 1 ! -name lost+found 2>/dev/null)" ]; then
      echo "data $role $(sed -n 's/^cluster.id=//p' "$dir/meta.properties" 2>/dev/null)"
    elif grep -qsxF -- "$dir" "$records/$role"; then
      echo "lost $role $dir"
    fi
  done
  check "$role" >"$stage/check.log" 2>&1 || echo "invalid $role $(sed "s|^millrace: ||; s|$stage/check.properties: ||; s|$stage/etc|$etc|g" "$stage/check.log" | base64 -w 0)"
}

# Checks a node's file with the release, the user and the variables that the node will have.
check() (
  sed "s|$etc/|$stage/etc/|g" "$stage/etc/$1.properties" >"$stage/check.properties"
  ! id millrace >/dev/null 2>&1 || { chgrp -R millrace "$stage" && chmod -R g+rX "$stage"; }
  millrace=$(program millrace)
  # The units of release 0.3.0 read no variables.
  if { cat "$stage/package/usr/lib/systemd/system/millrace-$1.service" || systemctl cat "millrace-$1"; } 2>/dev/null | grep -q ^EnvironmentFile; then
    sed -En "s/^\s*(\w+)\s*=\s*/\1=/; T; s/\s+$//; s/^(\w+=)([\"'])(.*)\2$/\1\3/; p" "$stage/etc/environment" >"$stage/variables"
    while IFS= read -r variable; do export "${variable?}"; done <"$stage/variables"
  fi
  cd / && as_node "$millrace" config check "$stage/check.properties"
)

# An earlier release has the nodes' files as conffiles.
install_package() {
  dpkg --force-confold --install "$stage/package.deb" >/dev/null
}

install_files() {
  for path; do
    folder=$(dirname "$etc/$path")
    [ -d "$folder" ] || install -d -m 755 "$folder"
    install -m 640 -g millrace "$stage/etc/$path" "$etc/$path.new"
    sync "$etc/$path.new"
    mv -f "$etc/$path.new" "$etc/$path"
    sync "$folder"
  done
}

# A node's file changes only together with its process, so that a later run sees from the file what the process has loaded.
reload() {
  cp "$etc/$1.properties" "$stage/previous.properties"
  install_files "$1.properties"
  systemctl reload "millrace-$1" && return
  cp "$stage/previous.properties" "$etc/$1.properties"
  fail "the $1 cannot reload"
}

enable() {
  systemctl --quiet enable "millrace-$1"
  [ "$1" != controller ] || systemctl --quiet enable --now millrace-backup.timer
}

start() {
  install_files "$1.properties"
  since=$(date +@%s)
  systemctl --quiet restart "millrace-$1" 2>/dev/null && return
  journalctl --sync
  fail "the $1 does not start: $(journalctl --quiet --unit "millrace-$1" --since "$since" --output cat --priority warning --lines 10)"
}

# Starts a node that a roll has stopped. If it rejects its new file, it continues with the old one.
start_or_revert() {
  cp "$etc/$1.properties" "$stage/previous.properties"
  # In a condition, a function would go on after an error.
  sh "$0" start "$1" && return
  cp "$stage/previous.properties" "$stage/etc/$1.properties"
  start "$1"
  fail "the $1 runs again with its previous file"
}

accept_empty_disk() { rm -f "$records/$1"; }

back_up() {
  systemctl --quiet start millrace-backup || fail "the nodes run, but the backup has failed; see \`journalctl -u millrace-backup\`"
}

# retire CLUSTER_ID NODE_ID: the data stays. A mistyped host may be a machine of another cluster.
retire() {
  grep -qs "^cluster.id *= *$1[[:space:]]*\$" $etc/broker.properties || return 0
  grep -q "^node.id *= *$2[[:space:]]*\$" $etc/broker.properties || return 0
  systemctl --quiet disable --now millrace-broker
  rm -rf $etc/tls/broker $etc/backup.properties $records/broker $etc/broker.properties
}

finish() { rm -rf "$stage"; }

"$@"
