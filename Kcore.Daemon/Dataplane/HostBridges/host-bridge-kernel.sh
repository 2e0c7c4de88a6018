# shellcheck shell=sh disable=SC2154
# The part of host-bridge.sh that reads and moves the state of a device in the kernel.

index_of() { ip -o link show dev "$1" | cut -d: -f1; }
link_value() { ip -o link show dev "$1" | sed -n "s|.* $2 \([^ ]*\).*|\1|p"; }

# list OBJECT...: prints the lines of "ip" for both families. Each begins with 4 or 6, and ends with a space.
list() { for family in 4 6; do ip -o "-$family" "$@" | sed -E "s/.*/$family & /; s/[\\\\[:space:]]+/ /g"; done; }

# rename FROM TO: replaces the device in such lines.
rename() { sed -E "s/ (dev|iif|oif) $1 / \1 $2 /g"; }

# An address that expires within 30 s is that of the cluster, which kcored adds to the new device itself.
addresses_of() { ip -o address show dev "$1" | grep -vE ' (temporary|dadfailed) |valid_lft ([12]?[0-9]|30)sec'; }

# Of IPv4 routes with the same destination, table and metric, the kernel uses the first one. The others get a mark.
routes_of() {
  list route show table all | grep -vE ' table local proto kernel |^6 .* proto kernel ' | awk -v device="$1" '{
    key = $2
    for (i = 3; i < NF; i++) if ($i == "table" || $i == "metric") key = key $i $(i + 1)
    mark = $1 == 4 && seen[key]++ ? "#unused" : ""
    if (index($0, " dev " device " ")) print $0 mark
  }' | sed -E 's/ (linkdown|dead|offload|trap|rt_offload|rt_trap)\b//g'
}

# networkd deletes foreign rules and routes without a device whenever it configures a device. Kcore's own have the protocol 107.
rules() { list rule show | grep -vF -e ' proto 107 ' -e '[detached]'; }
dead_ends() { list route show table all | grep -E '^. (blackhole|unreachable|prohibit|throw) ' | grep -v ' proto 107 '; }

neighbours_of() { { list neighbour show proxy && list neighbour show nud permanent; } | grep -F " dev $1 " | grep -v ' proto 107 '; }

# Leaves out what cannot be written, and second names of a setting.
settings_of() {
  grep -rs --exclude=mc_forwarding --exclude=disable_ipv6 --exclude=base_reachable_time --exclude=retrans_time --exclude=unres_qlen . \
    /proc/sys/net/ipv[46]/conf/"$1" /proc/sys/net/ipv[46]/neigh/"$1"
}

has_resolved() { has_systemd && systemctl --quiet is-active systemd-resolved.service; }

# resolved_value SETTING DEVICE. resolvectl breaks a long list into lines.
resolved_value() { resolvectl "$1" "$2" | paste -sd ' ' | cut -d: -f2-; }

# networkd does not apply a changed GatewayOnLink to an existing route. On another device, it adds a duplicate with the new flag.
without_onlink() { sed 's/ onlink / /g' | awk -F '#unused' '!seen[$1]++'; }

# Prints the input of HostNetworking.Parse. "route get" sends nothing, and addresses for documentation stand for the default routes.
show() {
  addresses_of "$1" | sed 's/^/address /'
  { routes_of "$1" && dead_ends; } | grep -v ' proto 107 ' | without_onlink | sed 's/^/route /'
  rules | sed 's/^/rule /'
  neighbours_of "$1" | sed 's/^/neighbour /'
  # In this order, a change between the two lines counts as one of the whole host.
  echo "forwarding $(cat /proc/sys/net/ipv[46]/conf/all/forwarding | paste -sd,)"
  settings_of "$1" | grep -v stable_secret | sed 's/^/setting /'
  routes_of "$1" | sed 's/^4 default/4 198.51.100.1/; s/^6 default/6 2001:db8:ffff::1/; s|^. \([^ /]*\).*|route get \1|' |
    grep '[.:]' | ip -o -force -batch - | sed 's/^/source /'
  grep -E '^(nameserver|search|domain)\s' /etc/resolv.conf
  if has_resolved; then
    echo "nameserver $(resolved_value dns "$1")"
    echo "search $(resolved_value domain "$1")"
  fi
}

# The next router advertisement creates its own routes.
save() {
  addresses_of "$1" >"$state/addresses"
  # networkd 252 resets the metric of a leased address that it has not added itself. With this flag, the route of the subnet keeps its own.
  [ "$(saved client)" != networkd ] || sed -i '/ inet /s/ dynamic / dynamic noprefixroute /' "$state/addresses"
  routes_of "$1" | grep -v ' proto ra ' >"$state/routes"
  neighbours_of "$1" >"$state/neighbours"
}

save_rules() {
  rules >"$state/rules"
  dead_ends >"$state/dead-ends"
}

# address_commands VERB DEVICE: turns the lines of "ip -o address" into commands, without the words that only describe a state.
# The kernel lists the newest IPv6 address first, and prefers it as a source. So these are added in reverse order.
address_commands() {
  awk -v verb="$1" -v device="$2" '{
    line = "address " verb " " $4 ($5 == "peer" ? " peer " $6 : "") " dev " device
    for (i = 5; verb != "delete" && i <= NF; i++) {
      if ($i == "noprefixroute" || $i == "mngtmpaddr") line = line " " $i
      if ($i ~ /^(brd|metric|scope|valid_lft|preferred_lft)$/) { value = $(i + 1); sub(/sec$/, "", value); line = line " " $i " " value }
      if ($i ~ /.\\$/ && $i != $2 "\\") line = line " label " substr($i, 1, length($i) - 1)
    }
    if ($3 == "inet") print line; else reversed = line (verb == "delete" ? "" : " nodad") "\n" reversed
  } END { printf "%s", reversed }'
}

# route_commands VERB. "ip" reads some words differently from how it prints them. A gateway needs the routes without one.
# In a batch, a protocol number replaces the value of the last protocol name. So a name that no route has comes before each number.
route_commands() {
  sed -E -e 's/ proto [0-9]/ proto redirect&/' \
    -e 's/(expires [0-9]+)sec/\1/; s/rto_min lock/rto_min/; / (via|scope|nexthop) /!s/^(4 .*) dev /\1 scope global dev /' \
    -e 's|^(4 ([a-z]+ )?)default|\10.0.0.0/0|; s|^(6 ([a-z]+ )?)default|\1::/0|' -e "s/^./route $1/; /#unused/s/prepend/append/" |
    awk '/ via / { later = later $0 "\n"; next } { print } END { printf "%s", later }'
}

# Runs idempotent commands of "ip". Even with -force, it exits at a line that it cannot parse. Each line then gets its own process.
run_batch() {
  commands=$(cat)
  printf '%s\nlink show lo\n' "$commands" | ip -force -batch - | grep -q LOOPBACK ||
    echo "$commands" | while read -r command; do echo "$command" | ip -batch -; done
}

has_carrier() { link_value "$1" state | grep -qxE 'UP|UNKNOWN'; }

# move_addresses FROM TO COMMAND: gives TO what "save" has stored. One process does it, so the host is unreachable only for milliseconds.
move_addresses() {
  # The kernel accepts a gateway only while a direct route leads to it. The host may have replaced that route since.
  to_gateways="0.0.0.0/0 dev $2 metric 4294967295"
  {
    saved addresses | sed 's/ mngtmpaddr / /' | address_commands replace "$2"
    echo "$3"
    routes_of "$1" | route_commands delete
    ip -o address show dev "$1" | address_commands delete "$1"
    # The kernel does not report the renewal of a tentative address. Without a report, networkd 252 never adds it to this device again.
    ip -o -6 address show dev "$1" scope global tentative |
      awk '{ print "address add", $4, "dev", $2, "noprefixroute"; print "address delete", $4, "dev", $2 }'
    # networkd adds its routes at any moment. If the kernel refuses a gateway, networkd stops DHCP and router discovery on the device.
    echo "route append $to_gateways"
    # The host may have changed, deleted or hidden the routes that the kernel has created for its addresses.
    ! grep -qs ' dev ' "$state/routes" || echo "route flush dev $2 proto kernel"
    { saved routes | rename "$1" "$2" && routes_of "$2" | grep ' proto kernel '; } | route_commands prepend
    echo "route delete $to_gateways"
    saved neighbours | rename "$1" "$2" | sed -E 's/ PERMANENT//; s/^. (.*) proxy /. proxy \1 /; s/^./neighbour replace/'
    neighbours_of "$1" | sed -En 's/^. (.*) proxy .*/neighbour delete proxy \1/p'
  } >"$state/batch"
  [ -z "$(saved disable_ipv6)" ] || saved disable_ipv6 >"/proc/sys/net/ipv6/conf/$2/disable_ipv6"
  run_batch <"$state/batch"
  # This removes the routes that the device has learned from routers.
  echo 1 >"/proc/sys/net/ipv6/conf/$1/disable_ipv6"
  # An IPv6 address becomes usable as a source a moment after it is added.
  saved routes | grep '^6 .* src ' | rename "$1" "$2" | route_commands prepend | run_batch
  # If the kernel tries to create a temporary address without a carrier, it turns use_tempaddr off.
  if grep -qs ' mngtmpaddr ' "$state/addresses" && within 2 has_carrier "$2"; then
    grep ' mngtmpaddr ' "$state/addresses" | address_commands change "$2" | run_batch
  fi
}

# adopt_addresses PORT BRIDGE: moves what was added to a port. If it stayed there, it would become the primary address of the host.
adopt_addresses() {
  {
    addresses_of "$1" | address_commands add "$2"
    routes_of "$1" | grep -v ' proto kernel ' | rename "$1" "$2" | route_commands append
    addresses_of "$1" | address_commands delete "$1"
  } | run_batch
}

# move_rules FROM TO
move_rules() {
  rules >"$state/present"
  saved rules | rename "$1" "$2" | grep -vxFf "$state/present" | change_rules add
  grep -E " [io]if $1 " "$state/present" | change_rules delete
  saved dead-ends | route_commands add | run_batch
}

change_rules() { sed -E "s/^(.) ([0-9]+):(.*) /-\1 rule $1 pref \2\3/; s/lookup \[l3mdev-table\]/l3mdev/" | xargs -r -L 1 ip; }

# copy_settings FROM TO. Some settings act when they are written, so equal ones are left alone. addr_gen_mode needs stable_secret first.
copy_settings() {
  settings_of "$2" >"$state/present"
  settings_of "$1" | sed "s|/$1/|/$2/|" | grep -vxFf "$state/present" | sort -r | while IFS=: read -r file value; do
    echo "$value" >"$file"
  done
  ip token get dev "$1" | grep -v ' :: ' | sed "s/token \([^ ]*\).*/token set \1 dev $2/" | ip -batch -
}

# systemd-resolved uses the name servers of a device only while the device has an address.
copy_name_servers() {
  if [ "$(saved client)" != networkd ] && has_resolved; then
    for setting in dnsovertls dnssec nta llmnr mdns dns domain default-route; do
      # An equal value may be a default, which must keep following the configuration.
      resolved_value "$setting" "$1" | grep -vxF "$(resolved_value "$setting" "$2")" | xargs -r resolvectl "$setting" "$2"
    done
    resolvectl revert "$1"
  fi
}
