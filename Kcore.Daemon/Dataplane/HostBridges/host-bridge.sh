#!/bin/sh
# Moves the addresses, the routes and the DHCP client of a host between a network card and a bridge. It changes no file in /etc.
# kcored copies this script to its runtime directory, because the way back must also work while kcored is dead, and after its package is removed.
#
#   client BRIDGE CARD           prints the program that configures the card
#   move   BRIDGE CARD [SECONDS] moves to the bridge, or repairs it. With SECONDS, the move is undone after this time unless "keep" follows
#   leased BRIDGE CARD           waits until the DHCP client has the same address on the bridge
#   keep   BRIDGE CARD           ends the trial
#   back   BRIDGE CARD           moves to the card and deletes the bridge
#
# The directory BRIDGE beside the script exists from "move" to "back". A reboot removes it, together with the bridge.
set -u
trap '' PIPE
verb=$1 bridge=$2 card=$3
state=${0%/*}/$bridge
networkd=/run/systemd/network
bridge_file=$networkd/00-kcore-bridge-$bridge.network
port_file=$networkd/00-kcore-port-$bridge.network

fail() {
  echo "$*" >&2
  exit 1
}

lock() {
  exec 9>"${0%/*}/lock"
  flock 9
}

# within SECONDS COMMAND...: repeats the command until it succeeds.
within() {
  tries=$(($1 * 20))
  shift
  until "$@"; do
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || return 1
    sleep 0.05
  done
}

is_in_this_namespace() { [ "$(readlink "/proc/$1/ns/net")" = "$(readlink /proc/self/ns/net)" ]; }
has_systemd() { [ -d /run/systemd/system ] && is_in_this_namespace 1; }
index_of() { ip -o link show dev "$1" | cut -d: -f1; }
link_value() { ip -o link show dev "$1" | sed -n "s|.* $2 \([^ ]*\).*|\1|p"; }
saved() { cat "$state/$1" 2>/dev/null; }

# start UNIT COMMAND...: runs a program outside the control group of kcored. Without default dependencies, it runs until the end of a shutdown.
start() {
  unit=$1
  shift
  if has_systemd; then
    systemd-run --quiet --collect --no-block --unit="$unit" --description="Kcore: $*" --property=DefaultDependencies=no "$@"
  else
    setsid --fork "$@" </dev/null >/dev/null 2>&1 9>&-
  fi
}

# DHCP clients. None of them may release its lease, because the server could then assign another address.

# Prints the processes of dhclient that use the lease files which ifupdown chooses for a device.
dhclients() {
  grep -lx dhclient /proc/[0-9]*/comm 2>/dev/null | cut -d/ -f3 | while read -r pid; do
    if is_in_this_namespace "$pid" && grep -qzFx -e "/var/lib/dhcp/dhclient.$1.leases" "/proc/$pid/cmdline"; then
      echo "$pid"
    fi
  done
}

networkd_file_of() { sed -n 's/^NETWORK_FILE=//p' "/run/systemd/netif/links/$(index_of "$1")" 2>/dev/null; }
networkd_uses() { [ "$(networkd_file_of "$1")" = "$2" ]; }
networkd_left() { ! networkd_uses "$@"; }

client_of_card() {
  if ! has_systemd; then
    echo none
  elif [ -n "$(dhclients "$card")" ]; then
    echo dhclient
  elif kill -0 "$(cat "/run/dhcpcd/$card.pid" 2>/dev/null)" 2>/dev/null; then
    echo dhcpcd
  elif systemctl --quiet is-active NetworkManager.service && grep -qsx managed=true "/run/NetworkManager/devices/$(index_of "$card")"; then
    echo NetworkManager
  elif systemctl --quiet is-active systemd-networkd.service && grep -qsE '^ADMIN_STATE=configur' "/run/systemd/netif/links/$(index_of "$card")"; then
    echo networkd
  else
    echo none
  fi
}

# Prints the command lines that started the client of the card, the one for IPv4 first.
commands_of_card() {
  case $1 in
    dhclient) for pid in $(dhclients "$card"); do tr '\0' ' ' <"/proc/$pid/cmdline" && echo; done | sort -u ;;
    # dhcpcd overwrites its command line.
    dhcpcd) ifup --no-act --force "$card" 2>&1 | grep -m1 '^dhcpcd ' || echo "dhcpcd $card" ;;
  esac
}

# Prints the IPv4 address in the lease of a device. The file of dhcpcd is the server's message, which has the address at offset 16 (RFC 2131).
lease_of() {
  case $(saved client) in
    dhclient) sed -n 's/^ *fixed-address \(.*\);/\1/p' "/var/lib/dhcp/dhclient.$1.leases" | tail -n 1 ;;
    dhcpcd) od -An -tu1 -j16 -N4 "/var/lib/dhcpcd/$1.lease" | awk '{ print $1 "." $2 "." $3 "." $4 }' ;;
    networkd) sed -n 's/^ADDRESS=//p' "/run/systemd/netif/leases/$(index_of "$1")" ;;
  esac 2>/dev/null
}

has_new_lease() {
  case $(saved client) in
    # dhclient writes this file when it has a lease.
    dhclient) [ -s "/run/dhclient.$bridge.pid" ] ;;
    dhcpcd) [ -n "$(find "/var/lib/dhcpcd/$bridge.lease" -newer "$state/client")" ] ;;
    networkd) [ -n "$(lease_of "$bridge")" ] ;;
  esac 2>/dev/null
}

stop_clients() {
  for device in "$card" "$bridge"; do
    case $(saved client) in
      dhclient)
        dhclients "$device" | xargs -r kill -KILL
        rm -f "/run/dhclient.$device.pid" "/run/dhclient6.$device.pid"
        ;;
      dhcpcd) dhcpcd --exit "$device" ;;
      *) return ;;
    esac
    systemctl stop "kcore-lease-$device:*"
  done
}

# move_leases FROM TO. The leases do not stay with FROM, because "ifdown" would release them. The DUID stays for the next boot.
move_leases() {
  case $(saved client) in
    dhclient)
      for name in /var/lib/dhcp/dhclient /var/lib/dhcp/dhclient6; do
        if grep -qs '^lease' "$name.$1.leases" || { [ -f "$name.$1.leases" ] && [ "$2" = "$bridge" ] && ! grep -qs '^lease' "$name.$2.leases"; }; then
          sed "s/interface \"$1\"/interface \"$2\"/" "$name.$1.leases" >"$name.$2.leases"
          sed -i '/^default-duid /!d' "$name.$1.leases"
          sync "$name.$1.leases"
        fi
      done
      # The script of dhclient does not extend the lifetime of an address that exists already.
      lifetime=$(sed -n 's/^ *option dhcp-lease-time \(.*\);/\1/p' "/var/lib/dhcp/dhclient.$2.leases" | tail -n 1)
      ip -o -4 address show dev "$2" to "$(lease_of "$2")" | while read -r _ _ _ address _; do
        ip address change "$address" dev "$2" valid_lft "$lifetime" preferred_lft "$lifetime"
      done
      ;;
    dhcpcd)
      # The hooks of dhcpcd build resolv.conf from a file for each device.
      for file in "/var/lib/dhcpcd/$1".lease* /run/dhcpcd/hook-state/*/"$1".*; do
        [ ! -f "$file" ] || [ "${file%.*}" != "${file%/*}/$1" ] || mv "$file" "${file%/*}/$2.${file##*.}"
      done
      ;;
  esac
}

delete_leases() { rm -f "/var/lib/dhcp/dhclient.$bridge.leases" "/var/lib/dhcp/dhclient6.$bridge.leases" "/var/lib/dhcpcd/$bridge".lease*; }

# Starts the saved commands for a device. Both clients derive their IAID from the MAC, which card and bridge share.
start_clients() {
  options=
  if [ "$1" = "$bridge" ]; then
    case $(saved client) in
      dhclient) configuration=/etc/dhcp/dhclient.conf option=-cf ;;
      # The default metric of dhcpcd depends on the index of the device.
      dhcpcd) configuration=/etc/dhcpcd.conf option=-f options=$(saved routes | sed -n 's/.* proto dhcp .*metric \([0-9]*\).*/-m \1/p' | head -n 1) ;;
      *) return ;;
    esac
    block="^([[:space:]]*interface[[:space:]]+\"?)$card(\"|[[:space:]]|\$)"
    if grep -qsE "$block" "$configuration"; then
      sed -E "s/$block/\1$bridge\2/" "$configuration" >"$state/client.conf"
      options="$options $option $state/client.conf"
    fi
  fi
  number=0
  saved commands | sed "s/\.$card\./.$1./g; s/ $card *\$/ $1/" | while read -r program arguments; do
    number=$((number + 1))
    # The client continues in the background when it has a lease.
    systemd-run --quiet --collect --no-block --unit="kcore-lease-$1:$number" --description="DHCP client for $1, started by Kcore" \
      --property=DefaultDependencies=no --property=Type=oneshot --remain-after-exit sh -fc "$program $options $arguments || true"
  done
}

# The kernel.

addresses_of() { ip -o address show dev "$1" scope global | grep -v -e ' temporary ' -e ' dadfailed '; }

# The kernel creates the routes of the addresses itself, and the next router advertisement creates its own. A gateway needs the routes without one.
routes_of() {
  for family in 4 6; do
    ip "-$family" route show table all dev "$1" | grep -v -e ' proto kernel' -e ' proto ra' -e ' table local' | sed "s/^/$family /"
  done | awk '/ via / { later = later $0 "\n"; next } { print } END { printf "%s", later }'
}

# address_commands VERB DEVICE: turns the lines of "ip -o address" into commands, without the words that only describe a state.
# An address that expires within 30 s is not copied. It is the address of the cluster, which kcored adds to the new device itself.
address_commands() {
  awk -v verb="$1" -v device="$2" 'verb == "delete" || !/valid_lft ([12]?[0-9]|30)sec/ {
    line = "address " verb " " $4 ($5 == "peer" ? " peer " $6 : "") " dev " device
    for (i = 5; verb != "delete" && i <= NF; i++) {
      if ($i == "noprefixroute") line = line " " $i
      if ($i ~ /^(brd|metric|valid_lft|preferred_lft)$/) { value = $(i + 1); sub(/sec$/, "", value); line = line " " $i " " value }
    }
    print line (verb != "delete" && $3 == "inet6" ? " nodad" : "")
  }'
}

route_commands() {
  sed -E "s/ (linkdown|dead|offload|trap|rt_offload|rt_trap)\b//g; s/(expires [0-9]+)sec/\1/; s/^6 default/6 ::\/0/; s/^. (.*)/route replace \1 dev $1/"
}

# move_addresses FROM TO ADDRESSES ROUTES COMMAND. One process does it all, so the host is unreachable only for milliseconds.
move_addresses() {
  {
    address_commands replace "$2" <"$3"
    echo "$5"
    addresses_of "$1" | address_commands delete "$1"
    route_commands "$2" <"$4"
  } >"$state/batch"
  ip -force -batch "$state/batch"
}

copy_settings() {
  for setting in ipv4/rp_filter ipv4/arp_ignore ipv4/arp_announce ipv4/arp_filter ipv4/promote_secondaries ipv6/accept_ra ipv6/accept_ra_defrtr \
    ipv6/accept_ra_rt_info_max_plen ipv6/autoconf ipv6/use_tempaddr ipv6/addr_gen_mode; do
    value=$(cat "/proc/sys/net/${setting%/*}/conf/$1/${setting#*/}" 2>/dev/null) && echo "$value" >"/proc/sys/net/${setting%/*}/conf/$2/${setting#*/}"
  done
}

restore_ipv6() { [ -z "$(saved disable_ipv6)" ] || saved disable_ipv6 >"/proc/sys/net/ipv6/conf/$1/disable_ipv6"; }

# systemd-resolved uses the name servers of a device only while the device has an address.
copy_name_servers() {
  if [ "$(saved client)" != networkd ] && has_systemd && systemctl --quiet is-active systemd-resolved.service; then
    for setting in dns domain; do
      resolvectl "$setting" "$1" | cut -d: -f2- | xargs -r resolvectl "$setting" "$2"
    done
  fi
}

move() {
  client=$(client_of_card)
  if [ "$client" != none ] || [ ! -f "$state/client" ]; then
    commands_of_card "$client" >"$state/commands"
    echo "$client" >"$state/client"
  fi
  if [ -n "$(addresses_of "$card")" ] || [ ! -f "$state/addresses" ]; then
    addresses_of "$card" >"$state/addresses"
    routes_of "$card" >"$state/routes"
  else
    sed -i '/ dynamic /d' "$state/addresses"
  fi
  [ -f "$state/disable_ipv6" ] || cat "/proc/sys/net/ipv6/conf/$card/disable_ipv6" >"$state/disable_ipv6"
  lease_of "$card" >"$state/lease"
  if [ "$client" = networkd ] && [ -f "$state/bridge.network" ]; then
    install -D -m 0644 "$state/bridge.network" "$bridge_file"
    networkctl reload
  fi
  if [ -z "$(index_of "$bridge")" ]; then
    ip link add "$bridge" address "$(link_value "$card" link/ether)" type bridge forward_delay 0 mcast_snooping 0 || return
    copy_settings "$card" "$bridge"
    restore_ipv6 "$bridge"
  fi
  ip link set "$bridge" mtu "$(link_value "$card" mtu)" up
  # networkd removes all addresses from a device when it starts to manage it.
  [ ! -f "$bridge_file" ] || within 10 networkd_uses "$bridge" "$bridge_file" || return

  stop_clients
  move_addresses "$card" "$bridge" "$state/addresses" "$state/routes" "link set $card master $bridge"
  # This removes the routes that the card has learned from routers.
  echo 1 >"/proc/sys/net/ipv6/conf/$card/disable_ipv6"
  if [ -f "$bridge_file" ]; then
    # networkd now tries to release the lease. A port without addresses cannot send this message.
    printf '[Match]\nName=%s\n[Link]\nRequiredForOnline=no\nMTUBytes=%s\n[Network]\nKeepMaster=yes\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n' \
      "$card" "$(link_value "$bridge" mtu)" | install -m 0644 /dev/stdin "$port_file"
    networkctl reload
    within 10 networkd_uses "$card" "$port_file"
  fi
  copy_name_servers "$card" "$bridge"
  move_leases "$card" "$bridge"
  start_clients "$bridge"
  [ "$(link_value "$card" master)" = "$bridge" ]
}

back() {
  # A trial returns to the saved configuration, because the bridge may have lost a part of it. Later, a saved lease may have expired.
  if [ ! -f "$state/trial" ] && addresses_of "$bridge" | grep -q ' inet '; then
    addresses_of "$bridge" >"$state/addresses"
    routes_of "$bridge" >"$state/routes"
  elif [ ! -f "$state/trial" ]; then
    sed -i '/ dynamic /d' "$state/addresses"
  fi
  touch "$state/addresses" "$state/routes"
  stop_clients
  if [ -f "$port_file" ]; then
    rm "$port_file"
    networkctl reload && within 10 networkd_left "$card" "$port_file"
  fi
  if [ -n "$(index_of "$bridge")" ]; then
    copy_settings "$bridge" "$card"
    copy_name_servers "$bridge" "$card"
  fi
  restore_ipv6 "$card"
  move_addresses "$bridge" "$card" "$state/addresses" "$state/routes" "link set $card nomaster"
  ip link delete "$bridge" type bridge
  # Without the bridge, routes that were skipped as duplicates can be added.
  route_commands "$card" <"$state/routes" | ip -force -batch -
  if [ -f "$bridge_file" ]; then
    rm "$bridge_file"
    networkctl reload
  fi
  move_leases "$bridge" "$card"
  start_clients "$card"
  delete_leases
  rm -rf "$state"
}

# The steps write their errors to a file, because many of them are expected, and the caller may be dead.
log=${0%/*}/$bridge.log
case $verb in
  client) client_of_card ;;
  move)
    lock
    if [ $# -gt 3 ]; then
      echo $$ >"$state/trial"
      start "kcore-bridge-trial-$$" sh "$0" expire "$bridge" "$card" "$4" $$ || fail "the timer for the way back could not be started"
    fi
    move >"$log" 2>&1 || fail "$card could not be made a port of $bridge: $(tail -n 1 "$log")"
    ;;
  leased)
    before=$(saved lease)
    [ -n "$before" ] || exit 0
    within 20 has_new_lease || fail "the DHCP server did not answer on $bridge"
    [ "$(lease_of "$bridge")" = "$before" ] || fail "the DHCP server offered $(lease_of "$bridge") instead of $before on $bridge"
    ;;
  keep)
    lock
    rm "$state/trial" 2>/dev/null || fail "the check took too long"
    ;;
  expire)
    for _ in $(seq "$4"); do
      [ "$(saved trial)" = "$5" ] || exit 0
      sleep 1
    done
    lock
    [ "$(saved trial)" != "$5" ] || back >>"$log" 2>&1
    ;;
  back)
    lock
    # A reboot has undone everything, except the files of the DHCP client.
    if [ -d "$state" ]; then back; else delete_leases; fi >>"$log" 2>&1
    [ ! -d "$state" ] || fail "the state of $bridge could not be removed"
    ;;
  *) fail "unknown verb: $verb" ;;
esac
