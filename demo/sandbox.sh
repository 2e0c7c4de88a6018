# shellcheck shell=bash
# The sandbox: the PID and mount namespaces that separate the demo from this machine, and from a Kcore that is installed on it.

REPOSITORY=$(readlink -f "$(dirname "${BASH_SOURCE[0]}")/..")
# Names the first process of the sandbox. The number is valid only while the file is locked.
PID_FILE=$REPOSITORY/out/demo.pid
# All files of the demo. This directory is in memory, and exists only in the sandbox.
STATE=/run/kcore-demo
PATH=$PATH:/usr/sbin:/sbin

# refuse CAUSE NEXT_COMMAND
refuse() {
  printf 'Error: %s\nNext: %s\n' "$1" "$2" >&2
  exit 1
}

sandbox_runs() { [[ -e $PID_FILE ]] && ! flock --shared --nonblock "$PID_FILE" true; }

# become_init FILE: mounts /proc for a new PID namespace. Before that, it records the id that this process has outside.
become_init() {
  local pid
  read -r pid _ < /proc/self/stat
  echo "$pid" > "$1"
  mount -t proc proc /proc
}

create_sandbox() {
  become_init "$PID_FILE"
  umask 022
  mount -t tmpfs -o mode=755 demo /run
  mount --mkdir --bind --read-only "$KCORE_BIN" $STATE/bin
  [[ ! -d ${DOTNET_ROOT:-} ]] || mount --mkdir --bind --read-only "$DOTNET_ROOT" $STATE/dotnet
  [[ ! -d /usr/share/kcore ]] || mount -t tmpfs empty /usr/share/kcore
  replace_etc
  cd "$REPOSITORY" || exit
}

# Keeps only what programs need to start. The users, firewall, name servers and Kcore settings of this machine do not apply.
replace_etc() {
  local path
  mkdir $STATE/etc
  for path in /etc/{alternatives,dotnet,ld.so.cache,localtime,os-release,protocols,services}; do
    [[ ! -e $path ]] || cp -a "$path" $STATE/etc
  done
  grep -E '^(root|nobody):' /etc/passwd > $STATE/etc/passwd
  grep -E '^(root|nogroup):' /etc/group > $STATE/etc/group
  mount --bind $STATE/etc /etc
}

# enter_sandbox ARGUMENT...: if the calling script runs outside of the sandbox, starts it again inside.
enter_sandbox() {
  [[ ! -d $STATE ]] || return 0
  [[ $EUID -eq 0 ]] || refuse "only root can control the demo" "sudo$(printf ' %q' "$0" "$@")"
  sandbox_runs || refuse "the demo does not run" "sudo ./dev demo --stay"
  exec nsenter --target "$(< "$PID_FILE")" --pid --mount env --chdir="$PWD" "$0" "$@"
}
