#!/bin/sh
# What kctl does on a host to install or upgrade Kcore: host.sh VERB [ARGUMENT...]. kctl sends this script with each call, so the host needs no
# particular version of Kcore, and no running daemon. Answers are lines of the form NAME=VALUE.
set -eu
export LC_ALL=C DEBIAN_FRONTEND=noninteractive
# The package then does not explain how to join a cluster.
export KCORE_INSTALLED_BY_KCTL=1
umask 022

MARK=/var/lib/kcore/upgrade
KEPT=/var/lib/kcore/packages
LOCK=/run/kcore-upgrade.lock
WANTS=/etc/systemd/system/multi-user.target.wants
SOURCE=/etc/apt/sources.list.d/kcore.sources
KEY=/usr/share/keyrings/kcore-archive-keyring.gpg

# Creates the directory $work, which the user _apt can read.
make_work() {
  work=$(mktemp -d /var/tmp/kcore.XXXXXX)
  trap 'rm -rf "$work"' EXIT
  # Without this, a signal would end dash without the trap above.
  trap 'exit 1' HUP INT PIPE TERM
  chmod 755 "$work"
}

# Calls fsync(2) for a file or a directory. The program sync of uutils would wait for all file systems, also for a dead share.
flush() {
  perl -MIO::Handle -e 'open(my $file, "<", $ARGV[0]) or die "$ARGV[0]: $!\n"; $file->sync or die "$ARGV[0]: $!\n"' -- "$1"
}

# A host that was just booted often has no package lists, or is installing updates.
update_lists() {
  while apt-get update 2>&1 < /dev/null | grep -q 'get lock'; do sleep 2; done
}

# An edited configuration file stays as it is.
apt_install() {
  # apt refuses to work after dpkg was killed, for example by a power cut.
  [ -z "$(ls /var/lib/dpkg/updates)" ] || dpkg --force-confold --configure --pending < /dev/null >&2 || true
  apt-get install --yes -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@" < /dev/null >&2
}

# Tells how the caller becomes root. This is the only verb that ssh runs as another user.
do_access() {
  if [ "$(id -u)" = 0 ]; then
    echo sudo=needless
  elif ! command -v sudo > /dev/null; then
    echo sudo=missing
  elif sudo -k -n sh -c : 2> /dev/null; then
    echo sudo=free
  else
    echo sudo=password
  fi
}

# package FILE
do_package() {
  # shellcheck disable=SC2016 # dpkg expands the fields.
  dpkg-deb --show --showformat='name=${Package}\nversion=${Version}\narchitecture=${Architecture}\nlevel=${Kcore-Feature-Level}\n' -- "$1"
  echo "programs=$(dpkg-deb --fsys-tarfile -- "$1" | tar --extract --to-stdout ./usr/bin/kctl ./usr/sbin/kcored 2> /dev/null | sha256sum)"
}

# Fails unless the caller is root on a host that has the package.
do_facts() {
  [ "$(id -u)" = 0 ]
  # shellcheck disable=SC2016 # dpkg expands the fields.
  dpkg-query --show --showformat='status=${db:Status-Status}\nversion=${Version}\nlevel=${Kcore-Feature-Level}\n' kcore
  # After the boot, the unit first has a job, and is then active.
  if [ -n "$(systemctl list-jobs --no-legend kcore-refill.service)" ] || systemctl --quiet is-active kcore-refill.service; then echo isRefilling=yes; fi
  echo "architecture=$(dpkg --print-architecture)"
  echo "programs=$(cat /usr/bin/kctl /usr/sbin/kcored 2> /dev/null | sha256sum)"
  echo "boot=$(cat /proc/sys/kernel/random/boot_id)"
  echo "mark=$(cat $MARK 2> /dev/null)"
  [ ! -e /run/reboot-required ] || echo requestsReboot=yes
  [ ! -e $SOURCE ] || echo hasRepository=yes
  do_health
  do_jobs
}

do_health() {
  echo "node=$(timeout 20 kctl status --socket /run/kcore/kcored.sock -o json 2> /dev/null | sed -n 's/^  "nodeId": "\(.*\)".*/\1/p')"
  systemctl show kcored.service --property=ActiveState,NRestarts
}

# Tells the name under which the host would join, and its id if it has one. Tells nothing if a stopped daemon or a setting leaves that open.
do_identity() {
  if [ -e /var/lib/kcore ]; then
    timeout 20 kctl status --socket /run/kcore/kcored.sock -o json 2> /dev/null |
      sed -n -e 's/^  "node": "\(.*\)".*/name=\1/p' -e 's/^  "nodeId": "\(.*\)".*/node=\1/p'
  elif ! grep -qsi '^[^#]*name' /etc/kcore/kcored.yaml /etc/systemd/system/kcored.service.d/*.conf; then
    echo "name=$(uname -n)"
  fi
}

# Names a kctl that transfers disks. Its other arguments stay secret.
do_jobs() {
  grep -lsx kctl /proc/[0-9]*/comm | while IFS=/ read -r _ _ process _; do
    { tr '\0' ' ' < "/proc/$process/cmdline"; } 2> /dev/null |
      sed -nE "s/^([^ ]+|.* -[^ ]+( [^ ]+)?) (backup|restore|import|export) .*/job=kctl \3 (process $process)\n/p"
  done
}

do_journal() {
  journalctl --unit=kcored.service --lines=15 --output=cat --no-pager
}

# lock OWNER: holds the lock while lines arrive. If the connection is lost silently, the lock ends after a minute.
do_lock() {
  exec 9>> $LOCK
  if ! flock --wait 5 9; then
    echo "owner=$(cat $LOCK)"
    return
  fi
  echo "$1" > $LOCK
  echo locked=yes
  exec bash -c 'while read -r -t 60; do :; done'
}

# Packs the installed files into a package again, because the file from which they came is usually gone. The two newest packages stay.
do_keep() {
  make_work
  root=$work/root
  mkdir -p "$root/DEBIAN" $KEPT
  # An edited configuration file is left out. Otherwise, dpkg would take it for the original, and the next upgrade would replace it.
  # shellcheck disable=SC2016 # dpkg expands the field.
  dpkg-query --show --showformat='${Conffiles}\n' kcore | while read -r file sum flag; do
    if [ -z "$flag" ] && [ -f "$file" ] && [ "$(md5sum < "$file")" = "$sum  -" ]; then echo "$file"; fi
  done > "$root/DEBIAN/conffiles"
  dpkg-query --listfiles kcore | grep '^/' | grep -v '^/etc/' | cat - "$root/DEBIAN/conffiles" | while read -r file; do
    if [ -f "$file" ]; then echo ".$file"; fi
  done > "$work/files"
  (cd / && xargs --arg-file="$work/files" --delimiter='\n' cp --archive --parents --target-directory="$root")
  dpkg-query --status kcore | awk '/^[^ ]/ { skip = /^(Status|Conffiles|Config-Version):/ } !skip' > "$root/DEBIAN/control"
  for name in $(dpkg-query --control-list kcore); do
    dpkg-query --control-show kcore "$name" > "$root/DEBIAN/$name"
    case $name in pre* | post*) chmod 755 "$root/DEBIAN/$name" ;; esac
  done
  dpkg-deb --build --root-owner-group -Zzstd -z1 "$root" $KEPT/new > /dev/null
  flush $KEPT/new
  mv $KEPT/new "$KEPT/kcore_$(sed -n 's/^Version: //p' "$root/DEBIAN/control").deb"
  find $KEPT -name 'kcore_*.deb' -printf '%T@ %p\n' | sort -rn | sed '1,2d; s/^[^ ]* //' | xargs --no-run-if-empty rm
}

# install [OPTION OF APT...]: installs the package on the standard input.
do_install() {
  make_work
  cat > "$work/kcore.deb"
  update_lists
  apt_install "$@" "$work/kcore.deb"
}

# back VERSION: installs a package that `keep` has made.
do_back() {
  make_work
  cp "$KEPT/kcore_$1.deb" "$work/kcore.deb"
  apt_install --reinstall --allow-downgrades --no-install-recommends "$work/kcore.deb"
}

# Writes the files that name the repository as a tar archive, or nothing.
do_repository() {
  if [ -e $SOURCE ] && [ -e $KEY ]; then tar --create --dereference --directory=/ ".$SOURCE" ".$KEY"; fi
}

# subscribe VERSION [OPTION OF APT...]: installs a version from the apt sources, unless the host has Kcore. The standard input is that of `repository`.
do_subscribe() {
  make_work
  cat > "$work/repository.tar"
  ! command -v kctl > /dev/null || return 0
  version=$1
  shift
  if [ -s "$work/repository.tar" ] && [ ! -e $SOURCE ]; then
    tar --extract --directory=/ --file="$work/repository.tar"
    set -- "$@" kcore-archive-keyring
  fi
  update_lists
  # update_lists hides the errors of apt, because other sources may fail without harm.
  apt-cache show "kcore=$version" 2> /dev/null | grep -q . || apt-get -qq update < /dev/null >&2 || true
  apt_install "$@" "kcore=$version"
}

# join [OPTION OF KCTL...]: the standard input has the token, which must not appear in the process list.
do_join() {
  kctl node install --token - "$@"
}

# download ARCHITECTURE [VERSION]: writes a package of the repository. It uses package lists of its own, because the host may have another architecture.
do_download() {
  make_work
  mkdir -p "$work/lists/partial" "$work/cache/archives/partial" "$work/sources" "$work/package"
  cp $SOURCE "$work/sources"
  chown _apt "$work/package"
  cd "$work/package"
  package=kcore${2:+=$2}
  set -- -qq -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$work/sources" -o "Dir::State::Lists=$work/lists" -o Dir::State::status=/dev/null \
    -o "Dir::Cache=$work/cache" -o "APT::Architecture=$1" -o "APT::Architectures=$1"
  apt-get "$@" --error-on=any update >&2
  apt-get "$@" download "$package" >&2
  cat ./*.deb
}

# mark TEXT
do_mark() {
  printf %s "$1" > $MARK.new
  flush $MARK.new
  mv $MARK.new $MARK
  flush "$(dirname $MARK)"
}

# refill enable|disable: whether the next boot ends the maintenance mode.
do_refill() {
  systemctl --quiet "$1" kcore-refill.service
  # systemctl removes the directory with its last link.
  [ ! -d $WANTS ] || flush $WANTS
  flush "$(dirname $WANTS)"
}

do_reboot() {
  systemctl reboot
}

verb=$1
shift
"do_$verb" "$@"
