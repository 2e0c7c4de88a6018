#!/bin/sh
# Moves the addresses, the routes and the DHCP client of a host between a network card and a bridge. It changes no file in /etc.
# kcored copies this script and its parts to its runtime directory, because the way back must also work while kcored is dead, and after
# its package is removed. Each verb is followed by BRIDGE and CARD.
#
#   inspect         prints the program that configures the card, and what else uses the card
#   show DEVICE     prints the configuration of the host on the card or on the bridge
#   move SECONDS    moves to the bridge. The move is undone after this time, unless "keep" follows
#   leased          waits until the DHCP client has the same address on the bridge
#   keep            ends the trial
#   follow          stores a new lease for the next boot, and releases the card if networkd has loaded a new configuration for it
#   release         moves to the card. The bridge stays, with its guests
#   ifupdown        releases the card for the hooks of ifup and ifdown, which set PHASE and IFACE
#   back            releases the card and deletes the bridge
#
# The directory BRIDGE beside the script exists from "move" to "back". A reboot removes it, together with the bridge.
set -u
trap '' PIPE
verb=$1 bridge=$2 card=$3
state=${0%/*}/$bridge

# shellcheck source=Kcore.Daemon/Dataplane/HostBridges/host-bridge-kernel.sh
. "${0%.sh}-kernel.sh"
# shellcheck source=Kcore.Daemon/Dataplane/HostBridges/host-bridge-dhcp.sh
. "${0%.sh}-dhcp.sh"
# shellcheck source=Kcore.Daemon/Dataplane/HostBridges/host-bridge-networkd.sh
. "${0%.sh}-networkd.sh"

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

# ifup can wait forever, as it does for a DHCPv6 server. Guests wait for it only for twice the timeout of dhclient.
is_recent() { cat /proc/uptime "/proc/$1/stat" | awk 'NR == 1 { now = $1 } END { exit (now - $22 / 100 > 120) }'; }

ifupdown_runs() {
  grep -lxE 'if(up|down|reload)' /proc/[0-9]*/comm 2>/dev/null | cut -d/ -f3 | while read -r pid; do
    is_in_this_namespace "$pid" && is_recent "$pid" && grep -szE "^(-[a-z]*a[a-z]*|--all|$card([:=].*)?)\$" "/proc/$pid/cmdline"
  done | grep -qa .
}

# Prints the input of CardUsers.Parse.
inspect() {
  echo "client $(client_of_card)"
  ! ifupdown_runs || echo busy
  ! networkd_file_of "$card" | grep -q -e -netplan- || echo netplan
  for kind in macvlan macvtap ipvlan ipvtap; do
    ip -brief link show type "$kind" | sed -n "s/^\([^ ]*\)@$card .*/stacked $kind \1/p"
  done
  routes_of "$card" | grep ' nhid ' | grep -v ' proto ra ' | sed 's/^./nexthop/'
  ip -o maddress show | tr -d "\\\\" | awk '$4 == "224.0.0.18" || $4 == "ff02::12" { print "vrrp", $2 }'
  ss -Hlntuw | awk '{ print "socket", $1, $5 }'
}

move() {
  client=$(client_of_card)
  commands_of_card "$client" >"$state/commands"
  echo "$client" >"$state/client"
  lease_of "$card" >"$state/lease"
  cat "/proc/sys/net/ipv6/conf/$card/disable_ipv6" >"$state/disable_ipv6"
  save "$card"
  save_rules
  rm -f "$state/released"
  if [ -z "$(index_of "$bridge")" ]; then
    ip link add "$bridge" address "$(link_value "$card" link/ether)" type bridge forward_delay 0 mcast_snooping 0 || return
    # udev applies the defaults of sysctl.d to a new device.
    ! has_systemd || udevadm settle --timeout 5
  fi
  echo 1 >"/proc/sys/net/ipv6/conf/$bridge/disable_ipv6"
  ip link set "$bridge" address "$(link_value "$card" link/ether)" mtu "$(link_value "$card" mtu)" up
  [ "$client" != networkd ] || networkd_take_bridge || { echo "systemd-networkd did not configure the bridge" && return 1; }
  copy_settings "$card" "$bridge"
  stop_clients
  move_addresses "$card" "$bridge" "link set $card master $bridge"
  if [ "$(link_value "$card" master)" != "$bridge" ]; then
    echo "the kernel refused it, as it does while a container uses the NIC through macvlan or ipvlan"
    return 1
  fi
  [ "$client" != networkd ] || networkd_leave_card || { echo "systemd-networkd kept configuring the NIC" && return 1; }
  move_rules "$card" "$bridge"
  copy_name_servers "$card" "$bridge"
  move_leases "$card" "$bridge"
  start_clients "$bridge"
}

# release [for-ifdown]. Idempotent.
release() {
  [ ! -f "$state/released" ] || return 0
  # A trial returns to the saved configuration, because the bridge may have lost a part of it. Later, a saved lease may have expired.
  if [ ! -f "$state/trial" ]; then
    save_rules
    [ "$(link_value "$card" master)" != "$bridge" ] || adopt_addresses "$card" "$bridge"
    if addresses_of "$bridge" | grep -q ' inet '; then save "$bridge"; else sed -i '/ dynamic /d' "$state/addresses"; fi
  fi
  stop_clients
  networkd_take_card
  copy_settings "$bridge" "$card"
  move_addresses "$bridge" "$card" "link set $card nomaster"
  # systemd-resolved forgets the settings of a device when it leaves a bridge.
  copy_name_servers "$bridge" "$card"
  networkd_leave_bridge
  move_rules "$bridge" "$card"
  move_leases "$bridge" "$card"
  if [ $# -eq 0 ] && [ -s "$state/commands" ]; then
    start_clients "$card"
    within 5 card_has_its_client
  fi
  mark_released
}

# Returns the card without the old configuration, which networkd replaces.
release_to_networkd() {
  rm -f "$state/addresses" "$state/routes" "$state/neighbours"
  copy_settings "$bridge" "$card"
  move_addresses "$bridge" "$card" "link set $card nomaster"
  rm "$bridge_file"
  networkd_take_card
  mark_released
}

mark_released() {
  touch "$state/released"
  rm -f "$state/trial"
}

follow() {
  case $(saved client) in dhclient | dhcpcd) copy_leases "$bridge" "$card" ;; esac
  if networkd_has_reloaded; then
    if networkd_files_changed; then release_to_networkd; else watch_for_reload; fi
  fi
}

ifupdown() {
  case "$PHASE $IFACE" in
    "pre-down $card")
      release for-ifdown
      [ "$(saved client)" != dhclient ] || hide_leases
      ;;
    "post-down $card")
      # No client has run that would remove the address and the name servers.
      ip address flush dev "$card" dynamic
      for file in /run/resolvconf/*/"$card".dhc*; do [ ! -f "$file" ] || resolvconf -d "${file##*/}"; done
      [ "$(saved client)" != dhclient ] || copy_leases "$bridge" "$card"
      ;;
    *) release ;;
  esac
}

back() {
  release
  ip link delete "$bridge" type bridge
  delete_leases
  rm -rf "$state"
}

# The steps write their errors to a file, because many of them are expected, and the caller may be dead.
log=${0%/*}/$bridge.log
case $verb in
  inspect) inspect 2>/dev/null ;;
  show) show "$4" 2>/dev/null ;;
  move)
    lock
    # Until the configuration is saved, there is nothing to undo. An ifup that starts after this check waits for the lock in its hook.
    mark_released
    ! ifupdown_runs || exit 0
    echo $$ >"$state/trial"
    start "kcore-bridge-trial-$$" sh "$0" expire "$bridge" "$card" "$4" $$ || fail "the timer for the way back could not be started"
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
  follow)
    lock
    [ ! -d "$state" ] || [ -f "$state/released" ] || follow >/dev/null 2>&1 || true
    ;;
  release | ifupdown)
    lock
    [ ! -d "$state" ] || "$verb" >>"$log" 2>&1 || true
    ;;
  back)
    lock
    # A reboot has undone everything, except the files of the DHCP client.
    if [ -d "$state" ]; then back; else delete_leases; fi >>"$log" 2>&1
    [ ! -d "$state" ] || fail "the state of $bridge could not be removed"
    ;;
  *) fail "unknown verb: $verb" ;;
esac
