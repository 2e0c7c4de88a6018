# shellcheck shell=bash
# The CPU time of an idle cluster in a LAN, and of one in the mesh.
declare work

# All network namespaces share one table of neighbours, and the kernel drops packets when it is full (arp(7)).
check_idle_size() {
  local needed=$(($1 * $1)) limit
  (($1 >= 2)) || fail "--nodes must be at least 2"
  limit=$(sysctl -n net.ipv4.neigh.default.gc_thresh3)
  ((needed <= limit)) || fail "$1 nodes need $needed ARP entries, and this machine allows $limit"$'\n'"Next:" \
    "sysctl net.ipv4.neigh.default.gc_thresh2=$((2 * needed)) net.ipv4.neigh.default.gc_thresh3=$((4 * needed))"
}

measured_processes() { pgrep -x 'kcored|wireguard-go'; }

# Prints the time, and the ticks of kcored and of wireguard-go, with those of their ended children (proc_pid_stat(5)).
cpu_ticks() {
  measured_processes | sed 's|.*|/proc/&/stat|' | xargs cat | awk -v now="$EPOCHREALTIME" '
    { ticks[$2] += $14 + $15 + $16 + $17 }
    END { print now, ticks["(kcored)"] + 0, ticks["(wireguard-go)"] + 0 }'
}

# cpu_load SECONDS: prints the milliseconds of CPU time per second: the sum, kcored and wireguard-go.
cpu_load() {
  local before
  before=$(cpu_ticks)
  sleep "$1"
  echo "$before $(cpu_ticks)" | awk -v hertz="$(getconf CLK_TCK)" '{
    scale = 1000 / hertz / ($4 - $1)
    printf "%.1f %.1f %.1f\n", ($5 + $6 - $2 - $3) * scale, ($5 - $2) * scale, ($6 - $3) * scale
  }'
}

# Waits until the load of 5 s has twice in a row not fallen by a tenth, and leaves a good part of the CPUs unused.
settle() {
  local deadline=$((SECONDS + 120)) steady=0 last=1000000000 load
  while ((steady < 2)); do
    if ((SECONDS > deadline)); then
      echo "  Warning: the load has not settled within 120 s"
      return
    fi
    load=$(cpu_load 5)
    load=${load%%.*}
    if ((load * 10 >= last * 9 && load < 600 * $(nproc))); then steady=$((steady + 1)); else steady=0; fi
    last=$load
  done
}

# measure_load NAME NODES SECONDS
measure_load() {
  local number processes load sum daemons tunnels
  for ((number = 1; number <= $2; number++)); do await "$2 members on node$number" has_members "node$number" "$2"; done
  settle
  processes=$(measured_processes)
  load=$(cpu_load "$3")
  [[ $(measured_processes) == "$processes" ]] || fail "a program has started or ended during the measurement"
  has_members "node$2" "$2" > /dev/null || fail "node$2 does not see $2 live members after the measurement"
  read -r sum daemons tunnels <<< "$load"
  printf '  %-4s %8s  (kcored %s, wireguard-go %s, over %s s)\n' "$1" "$sum" "$daemons" "$tunnels" "$3"
  record "idle-$1" "$daemons"
}

# form_cluster NODES on|off: the first node switches the mesh. All nodes at once would need more than the CPUs of one machine.
form_cluster() {
  local number
  add_host switch
  add_switch switch 10.77.255.254/16
  for ((number = 1; number <= $1; number++)); do
    plug "node$number" switch "10.77.$((number / 256)).$((number % 256))/16" 10.77.255.254
  done

  found_cluster node1
  ctl node1 set cluster --mesh "$2" &> "$work/switch.log" || fail "the change of the mesh failed: $(< "$work/switch.log")"
  for ((number = 2; number <= $1; number++)); do
    start_kcored "node$number" --join 10.77.0.1 --found never
    # Too many starts at once would starve the members.
    ((number % 5 != 0)) || await "$number members" has_members node1 "$number"
  done
}

# measure_idle NODES SECONDS
measure_idle() {
  local nodes=$1 seconds=$2
  echo "CPU time of $nodes idle nodes together, ms per second"

  # The daemon makes a full pass every 30 s. WireGuard renews its sessions after 120 s, so the mesh needs the longer period.
  form_cluster "$nodes" off
  measure_load LAN "$nodes" $((seconds < 30 ? seconds : 30))
  remove_hosts
  form_cluster "$nodes" on
  measure_load mesh "$nodes" "$seconds"
  pgrep -x wireguard-go > /dev/null || echo "  Warning: the kernel runs WireGuard, and its threads are not counted"
  goal "CPU time of kcored in the mesh, relative to the LAN" "$(calculate "$(median idle-mesh) / $(median idle-LAN)")" 'at most' 1.3
  remove_hosts
}
