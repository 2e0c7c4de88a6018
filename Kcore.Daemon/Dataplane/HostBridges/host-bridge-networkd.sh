# shellcheck shell=sh disable=SC2154
# The part of host-bridge.sh for systemd-networkd. One file in /run configures the bridge like the card, and another one hides the card's.

networkd=/run/systemd/network
bridge_file=$networkd/00-kcore-bridge-$bridge.network
# The first file that matches a device wins, and this name sorts before those of administrators.
port_file=$networkd/00--kcore-port-$bridge.network
renamed_port_file=$networkd/00--kcore-port-$bridge.again.network

networkd_file_of() { sed -n 's/^NETWORK_FILE=//p' "/run/systemd/netif/links/$(index_of "$1")" 2>/dev/null; }
networkd_uses() { [ "$(networkd_file_of "$1")" = "$2" ]; }
networkd_has_port() { networkd_file_of "$card" | grep -qF "kcore-port-$bridge."; }
networkd_has_card() { ! networkd_has_port; }

# Prints a checksum of the file that configured the card, of its drop-ins, and of other files that name the card.
networkd_checksum() {
  for directory in /etc/systemd/network "$networkd"; do
    cat "$directory/$(saved source)" "$directory/$(saved source)".d/*.conf
    grep -lwF --exclude='*kcore*' -e "$card" "$directory"/*.network | xargs -r -d '\n' cat
  done 2>/dev/null | sha256sum
}

# networkd reports no reload. After this rename, its state names a file that does not exist, until it reads its files again.
watch_for_reload() {
  [ -f "$state/checksum" ] || networkd_checksum >"$state/checksum"
  if [ -f "$port_file" ]; then mv "$port_file" "$renamed_port_file"; else mv "$(networkd_file_of "$card")" "$port_file"; fi
}

networkd_has_reloaded() { networkd_has_port && [ -f "$(networkd_file_of "$card")" ]; }
networkd_files_changed() { [ -f "$state/checksum" ] && [ "$(networkd_checksum)" != "$(saved checksum)" ]; }

# networkd removes all addresses from a device when it starts to manage it. So this step comes before the addresses move.
networkd_take_bridge() {
  basename "$(networkd_file_of "$card")" >"$state/source"
  networkd_checksum >"$state/checksum"
  install -D -m 0644 "$state/bridge.network" "$bridge_file"
  networkctl reload && within 10 networkd_uses "$bridge" "$bridge_file"
}

# networkd now tries to release the lease. A device without addresses cannot send this message.
networkd_leave_card() {
  install -m 0644 /dev/stdin "$port_file" <<END
[Match]
Name=$card
[Link]
RequiredForOnline=no
MTUBytes=$(link_value "$bridge" mtu)
[Network]
KeepMaster=yes
KeepConfiguration=yes
LinkLocalAddressing=no
IPv6AcceptRA=no
END
  networkctl reload && within 10 networkd_has_port && watch_for_reload
}

networkd_take_card() { rm "$networkd"/00-*"kcore-port-$bridge".*network && networkctl reload && within 10 networkd_has_card; }
networkd_leave_bridge() { rm "$bridge_file" && networkctl reload; }
