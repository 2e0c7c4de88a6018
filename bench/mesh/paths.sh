# shellcheck shell=bash
# Kcore and Nebula in one simulated internet. Each has a public host SIDE-hub, and the hosts SIDE-a, SIDE-b and SIDE-c behind three routers.
# They share the routers but no host, because each would otherwise find a path through the tunnel of the other.
declare work gap_limit
declare -A hub_address=([kcore]=198.51.100.10 [nebula]=198.51.100.11)
declare -A site_number=([a]=1 [b]=2 [c]=3 [hub]=4)
declare -A overlay_address=()

# set_public_address HOST ADDRESS: replaces the address. The kernel then also drops the NAT mappings of the old one.
set_public_address() {
  ip -n "$1" -4 address flush dev eth0
  ip -n "$1" address add "$2/32" dev eth0
  ip -n "$1" route replace default via 192.0.2.254 dev eth0 onlink
  ip -n internet -4 route flush dev "$1"
  ip -n internet route add "$2" dev "$1"
}

# add_public_host HOST ADDRESS
add_public_host() {
  add_host "$1"
  ip -n internet link add "$1" up type veth peer name eth0 netns "$1"
  ip -n "$1" link set eth0 up
  set_public_address "$1" "$2"
}

build_internet() {
  local site lan
  add_host internet
  on internet sysctl -qw net.ipv4.ip_forward=1
  ip -n internet address add 192.0.2.254/32 dev lo
  ip -n internet route add blackhole default
  add_public_host kcore-hub "${hub_address[kcore]}"
  add_public_host nebula-hub "${hub_address[nebula]}"
  for site in a b c; do
    lan=192.168.${site_number[$site]}
    add_public_host "router-$site" "203.0.113.${site_number[$site]}"
    add_switch "router-$site" "$lan.1/24"
    on "router-$site" sysctl -qw net.ipv4.ip_forward=1
    on "router-$site" nft -f - <<'RULES'
table ip router {
  chain postrouting { type nat hook postrouting priority srcnat; oifname eth0 masquerade; }
  chain input { type filter hook input priority filter; iifname eth0 ct state new drop; }
  chain forward { type filter hook forward priority filter; iifname eth0 ct state new drop; }
}
RULES
    plug "kcore-$site" "router-$site" "$lan.10/24" "$lan.1"
    plug "nebula-$site" "router-$site" "$lan.11/24" "$lan.1"
  done
}

# configure_nebula SITE: Debian's example reports to the lighthouse every 60 s, and 10 s favour Nebula. JSON is valid YAML.
configure_nebula() {
  local host=nebula-$1 hub=${overlay_address[nebula-hub]}
  jq -n --arg home "$work/hosts/$host" --arg ca "$work/hosts/nebula-hub/ca.crt" --arg site "$1" \
    --arg hub "$hub" --arg endpoint "${hub_address[nebula]}:4242" '
    [{ port: "any", proto: "any", host: "any" }] as $all
    | {
      pki: { ca: $ca, cert: "\($home)/host.crt", key: "\($home)/host.key" },
      listen: { host: "0.0.0.0", port: 4242 },
      punchy: { punch: true, respond: true },
      tun: { dev: "nebula1", mtu: 1420 },
      firewall: { inbound: $all, outbound: $all }
    } + if $site == "hub" then {
      lighthouse: { am_lighthouse: true },
      relay: { am_relay: true }
    } else {
      static_host_map: { ($hub): [$endpoint] },
      lighthouse: { hosts: [$hub], interval: 10 },
      relay: { relays: [$hub], use_relays: true }
    } end' > "$work/hosts/$host/config.yml"
}

prepare_nebula() {
  local ca=$work/hosts/nebula-hub/ca site home
  nebula-cert ca -name bench -out-crt "$ca.crt" -out-key "$ca.key"
  for site in hub a b c; do
    home=$work/hosts/nebula-$site
    overlay_address[nebula-$site]=10.99.0.${site_number[$site]}
    nebula-cert sign -ca-crt "$ca.crt" -ca-key "$ca.key" -name "$site" -ip "${overlay_address[nebula-$site]}/24" \
      -out-crt "$home/host.crt" -out-key "$home/host.key"
    configure_nebula "$site"
  done
}

# start_member SIDE SITE: the host already has its credentials and the address of the public host.
start_member() {
  case $1 in
    kcore) start_kcored "kcore-$2" --join "${hub_address[kcore]}" --found never --discovery off ;;
    nebula) start "nebula-$2" nebula -config "$work/hosts/nebula-$2/config.yml" ;;
  esac
}

# read_mesh_address HOST: waits until the public host lists this one. The upper half of the range is for hosts that still join.
read_mesh_address() {
  local filter=".members[] | select(.name == \"$1\") | .address | select(startswith(\"198.18.0.\"))"
  await "the address of $1 in the mesh" status_of kcore-hub "$filter"
  overlay_address[$1]=$(status_of kcore-hub "$filter")
}

# reaches HOST OTHER_HOST
reaches() { on "$1" ping -nq -c 1 -W 0.5 "${overlay_address[$2]}"; }

# Starts the public host, a and b. No program of a or b sends anything to the other.
start_side() {
  local site
  if [[ $1 == kcore ]]; then
    found_cluster kcore-hub --discovery off
    ctl kcore-hub set cluster --mesh on &> "$work/switch.log" || fail "the change to the mesh failed: $(< "$work/switch.log")"
    read_mesh_address kcore-hub
  else
    prepare_nebula
    start_member nebula hub
  fi
  for site in a b; do start_member "$1" "$site"; done
  for site in a b; do
    [[ $1 != kcore ]] || read_mesh_address "kcore-$site"
    await "a path from $1-$site to the public host" reaches "$1-$site" "$1-hub"
  done
}

# first_reply HOST OTHER_HOST SINCE: pings every 20 ms, and prints the seconds from SINCE until the first reply.
first_reply() {
  local reply
  reply=$(grep -m 1 -oP '^\[\K[\d.]+(?=\] \d+ bytes from)' < <(on "$1" timeout 60 ping -nD -i 0.02 "${overlay_address[$2]}" 2>&1)) ||
    fail "$1 gets no reply from $2 within 60 s"
  calculate "$reply - $3"
}

# path_of SIDE: prints direct or relayed for the path from a to b, depending on whether the public host sees 100 kB of pings.
path_of() {
  local counter=/sys/class/net/eth0/statistics/rx_bytes before after
  before=$(on "$1-hub" cat "$counter")
  on "$1-a" ping -nq -f -c 100 -s 1000 -w 2 "${overlay_address[$1-b]}" > /dev/null || { echo none && return; }
  after=$(on "$1-hub" cat "$counter")
  if ((after - before < 90000)); then echo direct; else echo relayed; fi
}

# has_path SIDE direct|relayed
has_path() { [[ $(path_of "$1") == "$2" ]]; }

# Nebula 1.6 keeps the path of its handshake, and the relay wins the first one. A later one finds the routers open for a direct path.
renew_nebula_path() {
  local site
  has_path nebula "$1" && return
  for site in a b; do stop_host "nebula-$site"; done
  for site in b a; do
    start_member nebula "$site"
    await "a path from nebula-$site to the public host" reaches "nebula-$site" nebula-hub
  done
  await "a path from nebula-a to nebula-b" reaches nebula-a nebula-b
  has_path nebula "$1" && return
  # A host opens its router one second after the request.
  sleep 1.5
  return 1
}

# choose_path direct|relayed: opens or cuts the internet between the routers, and waits until both sides use that path.
choose_path() {
  local -A verdict=([direct]=accept [relayed]=drop)
  on internet nft -f - <<RULES
flush ruleset
table ip internet {
  chain forward { type filter hook forward priority filter; iifname "router-*" oifname "router-*" ${verdict[$1]}; }
}
RULES
  await "a $1 path of Nebula" renew_nebula_path "$1"
  await "a $1 path of Kcore" has_path kcore "$1"
}

# Prints the times of the replies in a log of ping.
reply_times() { sed -n 's/^\[\([0-9.]*\)\] [0-9]* bytes from.*/\1/p' "$1"; }

# measure_gaps direct|relayed ADDRESS: gives router-a this address while both sides ping from a to b. A side is done after 60 replies.
measure_gaps() {
  local side changed deadline replies
  local -A pinger=()
  choose_path "$1"
  for side in kcore nebula; do
    ip netns exec "$side-a" ping -nD -i 0.05 -c $((20 * (gap_limit + 10))) "${overlay_address[$side-b]}" &> "$work/$side.ping" &
    pinger[$side]=$!
  done
  sleep "0.$((500 + RANDOM % 500))"
  changed=$EPOCHREALTIME
  set_public_address router-a "$2"
  deadline=$((SECONDS + gap_limit))
  while ((${#pinger[@]} > 0)); do
    sleep 0.5
    for side in "${!pinger[@]}"; do
      replies=$(reply_times "$work/$side.ping" | awk -v since="$changed" '$1 > since' | wc -l)
      ((replies >= 60 || SECONDS > deadline)) || continue
      record "gap-$1-$side" "$({ printf '%s\n' "$changed" "$EPOCHREALTIME" && reply_times "$work/$side.ping"; } | sort -g |
        awk -v since="$changed" '$1 > since && $1 - last > gap { gap = $1 - last } { last = $1 } END { printf "%.3f", gap }')"
      kill "${pinger[$side]}"
      unset "pinger[$side]"
      ((replies > 0)) || echo "  Warning: $side has not recovered within $gap_limit s, so its gap is longer than reported"
    done
  done
}

# measure_round SIDE...: the order of the sides.
measure_round() {
  local side since seconds
  build_internet
  for side; do start_side "$side"; done
  sleep 2
  for side; do
    seconds=$(first_reply "$side-a" "$side-b" "$EPOCHREALTIME")
    record "running-$side" "$seconds"
  done
  for side; do
    since=$EPOCHREALTIME
    start_member "$side" c
    seconds=$(first_reply "$side-c" "$side-a" "$since")
    record "starting-$side" "$seconds"
    # The rest of a join must not slow the other side.
    sleep 1
  done
  # A member publishes its outer endpoint 3 s after its start.
  sleep 3
  for side; do
    stop_host "$side-c"
    if [[ $side == kcore ]]; then
      ip -n kcore-c link delete kwg0
      ip -n kcore-c route flush type unreachable
    fi
    since=$EPOCHREALTIME
    start_member "$side" c
    seconds=$(first_reply "$side-c" "$side-a" "$since")
    record "restarted-$side" "$seconds"
    sleep 1
  done
  measure_gaps direct 203.0.113.101
  measure_gaps relayed 203.0.113.102
}

add_guests() {
  local site nic
  ctl kcore-hub create network bench --type vxlan --gateway-ip 10.250.0.1 --wait &> "$work/network.log"
  for site in a b; do
    add_host "kcore-guest-$site"
    nic=$(ctl "kcore-$site" attach nic "guest-$site" --network bench --netns "kcore-guest-$site" -o json)
    overlay_address[kcore-guest-$site]=$(jq -er '.address | split("/")[0]' <<< "$nic")
  done
}

# add_hand_end SITE OTHER_SITE OTHER_PUBLIC_ADDRESS: WireGuard, VXLAN and a guest, with the implementation and the MTUs that Kcore uses.
add_hand_end() {
  local host=hand-$1 guest=hand-guest-$1 device=wg-$1 own=${site_number[$1]} other=${site_number[$2]} mtu guest_mtu
  mtu=$(on kcore-a cat /sys/class/net/kwg0/mtu)
  guest_mtu=$(on kcore-guest-a cat /sys/class/net/eth0/mtu)
  plug "$host" "router-$1" "192.168.$own.12/24" "192.168.$own.1"
  if [[ $(ip -n kcore-a -d -j link show kwg0 | jq -r '.[0].linkinfo.info_kind') == wireguard ]]; then
    ip -n "$host" link add "$device" type wireguard
  else
    start "$host" env LOG_LEVEL=error WG_PROCESS_FOREGROUND=1 wireguard-go -f "$device"
  fi
  await "WireGuard on $host" on "$host" wg set "$device" private-key "$work/$1.key" listen-port 51821
  overlay_address[$host]=10.98.0.$own
  ip -n "$host" address add "10.98.0.$own/24" dev "$device"
  ip -n "$host" link set "$device" mtu "$mtu" up
  on "$host" wg set "$device" peer "$(wg pubkey < "$work/$2.key")" allowed-ips "10.98.0.$other" endpoint "$3:51821" persistent-keepalive 25

  add_host "$guest"
  overlay_address[$guest]=10.97.0.$own
  add_switch "$host" "10.97.0.$((own + 100))/24"
  ip -n "$host" link add vxlan0 mtu "$guest_mtu" master lan up type vxlan id 1 dstport 4789 local "10.98.0.$own" remote "10.98.0.$other"
  ip -n "$host" link add guest mtu "$guest_mtu" master lan up type veth peer name eth0 mtu "$guest_mtu" netns "$guest"
  ip -n "$guest" address add "10.97.0.$own/24" dev eth0
  ip -n "$guest" link set eth0 up
}

is_listening() { [[ -n $(on "$1" ss -Hltn sport = 5201) ]]; }

# measure_streams direct|relayed ROUNDS SECONDS PAIR...: one TCP stream from PAIR-a to PAIR-b. Every second round has the reverse order.
measure_streams() {
  local path=$1 rounds=$2 seconds=$3 pairs=("${@:4}") side pair round turn report
  choose_path "$path"
  for pair in "${pairs[@]}"; do
    is_listening "$pair-b" || start "$pair-b" iperf3 --server
    await "iperf3 on $pair-b" is_listening "$pair-b"
    await "a path from $pair-a to $pair-b" reaches "$pair-a" "$pair-b"
  done
  for ((round = 0; round < rounds; round++)); do
    for turn in "${!pairs[@]}"; do
      pair=${pairs[round % 2 == 0 ? turn : -1 - turn]}
      report=$(on "$pair-a" timeout $((seconds + 30)) iperf3 --client "${overlay_address[$pair-b]}" --time "$seconds" --json)
      report=$(jq -e '.end.sum_received.bits_per_second / 1e6 | round' <<< "$report")
      record "$path-$pair" "$report"
    done
    for side in kcore nebula; do has_path "$side" "$path" || fail "the path of $side is no longer $path after a round of streams"; done
  done
}

# measure_throughput ROUNDS SECONDS: continues in the internet of the last round.
measure_throughput() {
  local site
  add_guests
  measure_streams relayed "$1" "$2" kcore nebula kcore-guest

  choose_path direct
  for site in a b; do (umask 077 && wg genkey > "$work/$site.key"); done
  add_hand_end a b 203.0.113.2
  add_hand_end b a 203.0.113.102
  measure_streams direct "$1" "$2" kcore hand nebula kcore-guest hand-guest
}

# compare TITLE NAME TOLERANCE
compare() {
  echo "$1, seconds"
  show Kcore "$2-kcore"
  show Nebula "$2-nebula"
  goal "Kcore beside Nebula" "$(median "$2-kcore")" 'at most' "$(calculate "$(median "$2-nebula") + $3")"
}

# ratio_to_hand SUFFIX
ratio_to_hand() { calculate "$(median "direct-kcore$1") / $(median "direct-hand$1")"; }

# measure_paths ROUNDS STREAM_SECONDS GAP_SECONDS
measure_paths() {
  local round path gap_limit=$3
  echo "Paths beside Nebula $(nebula -version | awk '{ print $2 }'): medians, and each round in brackets"
  for ((round = 1; round <= $1; round++)); do
    ((round == 1)) || remove_hosts
    if ((round % 2 == 1)); then measure_round kcore nebula; else measure_round nebula kcore; fi
  done
  compare "First packet between two running hosts" running 0
  echo "First packet of a new host, from the start of its daemon, seconds"
  show "Kcore, with the join" starting-kcore
  show Nebula starting-nebula
  compare "First packet of a restarted member, from the start of its daemon" restarted 0
  for path in direct relayed; do
    # The pings cannot show a smaller difference than their interval.
    compare "Gap after a new public address, on a $path path" "gap-$path" 0.05
    goal "the longest gap of Kcore" "$(sort -g "$work/figure-gap-$path-kcore" | tail -n 1)" under 3
  done

  measure_throughput "$1" "$2"
  echo "One TCP stream on a direct path, Mbit/s"
  show "nodes, Kcore" direct-kcore
  show "nodes, WireGuard by hand" direct-hand
  show "nodes, Nebula" direct-nebula
  show "guests, Kcore" direct-kcore-guest
  show "guests, VXLAN by hand" direct-hand-guest
  goal "nodes, relative to the tunnel by hand" "$(ratio_to_hand '')" 'at least' 0.9
  goal "guests, relative to the tunnel by hand" "$(ratio_to_hand -guest)" 'at least' 0.9
  echo "One TCP stream on a relayed path, Mbit/s"
  show "nodes, Kcore" relayed-kcore
  show "nodes, Nebula" relayed-nebula
  show "guests, Kcore" relayed-kcore-guest
  remove_hosts
}
