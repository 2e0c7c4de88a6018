# shellcheck shell=bash
# Three simulated hosts in the LANs of lans.sh.
# $STATE/HOST has the disk of a host (etc, var), its log, and the files that a power cut loses (run).

HOSTS=(node-a node-b node-c)
declare -A LAN=([node-a]=home [node-b]=rack [node-c]=rack)
declare -A ADDRESS=([node-a]=192.168.1.11 [node-b]=203.0.113.12 [node-c]=203.0.113.13)
# Links to the API socket of a host that has power.
ANY_SOCKET=$STATE/kcored.sock
# With diagnostics, each killed .NET process would leave its sockets in /tmp.
HOST_ENVIRONMENT=(
  "PATH=$STATE/bin:/usr/sbin:/usr/bin:/sbin:/bin" "DOTNET_ROOT=$STATE/dotnet" DOTNET_EnableDiagnostics=0 DOTNET_TieredPGO=0
)

# The hosts of the rack get the same cluster key. The host at home gets none, so it founds a cluster of its own.
create_hosts() {
  local host key
  # Stands in for a file server, so that users can try backups.
  mount --mkdir -t tmpfs -o mode=755 share "$STATE/share"
  key=$(od -An -v -N32 -tx1 /dev/urandom | tr -d ' \n')
  for host in "${HOSTS[@]}"; do
    mkdir -p "$STATE/$host"/var/{lib,tmp}
    chmod 1777 "$STATE/$host/var/tmp"
    ln -s /run "$STATE/$host/var/run"
    cp -a /etc "$STATE/$host"
    echo "nameserver $(router_of "$host")" > "$STATE/$host/etc/resolv.conf"
    if [[ ${LAN[$host]} == rack ]]; then
      install -D -m 600 /dev/stdin "$STATE/$host/etc/kcore/cluster.key" <<< "$key"
    fi
    power_on "$host"
  done
}

router_of() { echo "${ROUTER[${LAN[$1]}]}"; }
has_power() { [[ -d $STATE/$1/run ]]; }
socket_of() { echo "$STATE/$1/run/kcore/kcored.sock"; }

power_on() {
  mkdir -m 755 "$STATE/$1/run"
  env -i "${HOST_ENVIRONMENT[@]}" setsid --fork unshare --pid --mount --net --uts --fork \
    "$REPOSITORY/demo/boot" "$1" "${ADDRESS[$1]}" "${LAN[$1]}" "$(router_of "$1")" >> "$STATE/$1/log" 2>&1 < /dev/null
  wait_until "$1 boots" test -e "$STATE/$1/run/kcored.pid"
  link_any_socket
}

# The host loses its processes, devices and rules. Unlike a real host, it keeps the writes that it has not flushed.
power_off() {
  local init
  init=$(< "$STATE/$1/run/init.pid")
  # Cut the cable first. Otherwise the kernel would close the connections of the host, and so inform the others.
  ip -n "${LAN[$1]}" link set "$1" nomaster
  kill -KILL "$init"
  wait_until "all processes of $1 end" test ! -e "/proc/$init"
  # The kernel removes the device too, but asynchronously.
  ip -n "${LAN[$1]}" link delete "$1" 2> /dev/null || true
  rm -r "$STATE/$1/run"
  link_any_socket
}

link_any_socket() {
  local host
  for host in "${HOSTS[@]}"; do
    if [[ ! -S $ANY_SOCKET ]] && has_power "$host"; then ln -sf "$(socket_of "$host")" "$ANY_SOCKET"; fi
  done
}

# on_host HOST COMMAND...
on_host() { env -i "${HOST_ENVIRONMENT[@]}" nsenter --target "$(< "$STATE/$1/run/init.pid")" --pid --mount --net --uts "${@:2}"; }

# api HOST PATH FILTER: applies a filter of jq to an answer of the daemon. Fails if the result is false or null.
api() { curl -qfsS --max-time 30 --noproxy '*' --unix-socket "$(socket_of "$1")" "http://kcored/v1/$2" | jq -er "$3"; }

# kill_daemon HOST: returns when the daemon has ended. demo/boot then starts it again.
kill_daemon() {
  touch "$STATE/$1/run/planned-exit"
  on_host "$1" sh -c "kill -9 $(< "$STATE/$1/run/kcored.pid")"
  wait_until "the daemon of $1 ends" test ! -e "$STATE/$1/run/planned-exit"
}
