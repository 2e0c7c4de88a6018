# shellcheck shell=bash
# Hosts, daemons and figures. A host is a network namespace, and has its files in $work/hosts/NAME.
declare work missed

fail() {
  printf 'Error: %s\n' "$*" >&2
  exit 2
}

# on HOST COMMAND...
on() { ip netns exec "$@"; }

# start HOST COMMAND...: runs a program in the background, and logs its output.
# The scheduler can share the CPUs by session (sched(7), autogroup), so each program gets its own.
start() { (on "$1" setsid "${@:2}" < /dev/null &>> "$work/hosts/$1/log" &); }

# await WHAT COMMAND...: repeats a command until it succeeds.
await() {
  local deadline=$((SECONDS + 180))
  until "${@:2}" &> "$work/await.log"; do
    ((SECONDS < deadline)) || fail "timeout while waiting for $1: $(tail -n 5 "$work/await.log")"
    sleep 0.2
  done
}

add_host() {
  mkdir -p "$work/hosts/$1"
  ip netns add "$1"
  ip -n "$1" link set lo up
}

# plug HOST SWITCH_HOST ADDRESS/PREFIX GATEWAY: creates a host on the bridge lan of another one.
plug() {
  add_host "$1"
  ip -n "$2" link add "$1" master lan up type veth peer name eth0 netns "$1"
  ip -n "$1" link set eth0 up
  ip -n "$1" address add "$3" dev eth0
  ip -n "$1" route add default via "$4"
}

# add_switch HOST ADDRESS/PREFIX
add_switch() {
  ip -n "$1" link add lan up type bridge mcast_snooping 0
  ip -n "$1" address add "$2" dev lan
  # If br_netfilter is loaded, bridged packets would pass the rules of the router.
  on "$1" sysctl -qew net.bridge.bridge-nf-call-{ip,ip6,arp}tables=0
}

has_no_process() { [[ -z $(ip netns pids "$1") ]]; }

stop_host() {
  local pid
  for pid in $(ip netns pids "$1"); do kill -KILL "$pid" 2> /dev/null || true; done
  await "the end of the programs of $1" has_no_process "$1"
}

remove_hosts() {
  local path
  for path in "$work"/hosts/*; do
    stop_host "${path##*/}"
    ip netns delete "${path##*/}"
  done
  rm -rf "$work/hosts"
}

# ctl HOST ARGUMENT...
ctl() { KCORE_SOCKET=$work/hosts/$1/socket on "$1" kctl "${@:2}"; }

# status_of HOST JQ_FILTER: fails if the result is false or null.
status_of() {
  local report
  report=$(curl -fsS --max-time 30 --unix-socket "$work/hosts/$1/socket" http://kcore/v1/status) && jq -er "$2" <<< "$report"
}

# start_kcored HOST ARGUMENT...: the first daemon creates the cluster key, and the others read it.
start_kcored() {
  local home=$work/hosts/$1
  start "$1" kcored --node-name "$1" --data-dir "$home/data" --socket "$home/socket" --supervisor process \
    --cluster-key-file "$work/cluster.key" "${@:2}"
}

found_cluster() {
  rm -f "$work/cluster.key"
  start_kcored "$@"
  await "the cluster of $1" status_of "$1" '.phase == "member" and .consensus.quorum'
}

# has_members HOST COUNT
has_members() { status_of "$1" "[.members[] | select(.status == \"alive\")] | length == $2"; }

# calculate EXPRESSION
calculate() { awk "BEGIN { printf \"%.3f\", ($1) }"; }

# record NAME VALUE
record() { echo "$2" >> "$work/figure-$1"; }

median() { sort -g "$work/figure-$1" | awk '{ v[NR] = $1 } END { printf "%.3f", (v[int((NR + 1) / 2)] + v[int(NR / 2) + 1]) / 2 }'; }

# show LABEL NAME: prints the median, and the values in the order of the rounds.
show() { printf '  %-30s %9s  [%s]\n' "$1" "$(median "$2")" "$(paste -sd ' ' "$work/figure-$2")"; }

# goal WHAT FIGURE 'at most'|'at least'|under LIMIT
goal() {
  local -A operator=(['at most']='<=' ['at least']='>=' [under]='<')
  local verdict=reached
  if ! awk "BEGIN { exit !($2 ${operator[$3]} $4) }"; then
    verdict='MISSED '
    missed=$((missed + 1))
  fi
  echo "  $verdict  $1: $2, goal $3 $4"
}
