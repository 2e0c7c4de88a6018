# shellcheck shell=sh disable=SC2154
# The part of host-bridge.sh for the DHCP clients of ifupdown. No lease is released, because the server could then assign another address.

# Prints the processes of dhclient that use the lease files which ifupdown chooses for a device.
dhclients() {
  grep -lx dhclient /proc/[0-9]*/comm 2>/dev/null | cut -d/ -f3 | while read -r pid; do
    if is_in_this_namespace "$pid" && grep -qzFx -e "/var/lib/dhcp/dhclient.$1.leases" "/proc/$pid/cmdline"; then
      echo "$pid"
    fi
  done
}

client_of_card() {
  if ! has_systemd; then
    echo none
  elif [ -n "$(dhclients "$card")" ]; then
    echo dhclient
  elif kill -0 "$(cat "/run/dhcpcd/$card.pid" 2>/dev/null)" 2>/dev/null; then
    echo dhcpcd
  elif systemctl --quiet is-active NetworkManager.service && grep -qsx managed=true "/run/NetworkManager/devices/$(index_of "$card")"; then
    echo NetworkManager
  elif systemctl --quiet is-active systemd-networkd.service &&
    grep -qsE '^ADMIN_STATE=configur' "/run/systemd/netif/links/$(index_of "$card")"; then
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

# Prints the IPv4 address in the lease of a device. The file of dhcpcd is the server's message, with the address at offset 16 (RFC 2131).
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

# copy_leases FROM TO
copy_leases() {
  for name in /var/lib/dhcp/dhclient /var/lib/dhcp/dhclient6; do
    # A file without a lease still has the DUID.
    if grep -qs '^lease' "$name.$1.leases" || { [ -f "$name.$1.leases" ] && ! grep -qs '^lease' "$name.$2.leases"; }; then
      sed "s/interface \"$1\"/interface \"$2\"/" "$name.$1.leases" >"$name.$2.leases.new" && commit "$name.$2.leases"
    fi
  done
  # dhcpcd takes the age of a lease from the time of its file.
  for ending in lease lease6; do
    file=/var/lib/dhcpcd/$2.$ending
    [ ! -s "/var/lib/dhcpcd/$1.$ending" ] || { cp -p "/var/lib/dhcpcd/$1.$ending" "$file.new" && commit "$file"; }
  done
}

# Calls fsync(2) for a file or a directory. The program sync of uutils would wait for all file systems, also for a dead share.
flush() { perl -MIO::Handle -e 'open(my $file, "<", $ARGV[0]) or die "$ARGV[0]: $!\n"; $file->sync or die "$ARGV[0]: $!\n"' -- "$1"; }

commit() { flush "$1.new" && mv "$1.new" "$1" && flush "${1%/*}"; }

# move_leases FROM TO
move_leases() {
  case $(saved client) in dhclient | dhcpcd) copy_leases "$1" "$2" ;; *) return ;; esac
  # dhcpcd and resolvconf build resolv.conf from a file for each device.
  for file in /run/dhcpcd/hook-state/*/"$1".* /run/resolvconf/*/"$1".dhc* /run/resolvconf/*/"$1".ra; do
    [ ! -f "$file" ] || [ "${file%.*}" != "${file%/*}/$1" ] || mv "$file" "${file%/*}/$2.${file##*.}"
  done
  if [ "$(saved client)" = dhclient ]; then
    # The script of dhclient does not extend the lifetime of an address that exists already.
    lifetime=$(sed -n 's/^ *option dhcp-lease-time \(.*\);/\1/p' "/var/lib/dhcp/dhclient.$2.leases" | tail -n 1)
    ip -o -4 address show dev "$2" to "$(lease_of "$2")" | while read -r _ _ _ address _; do
      ip address change "$address" dev "$2" valid_lft "$lifetime" preferred_lft "$lifetime"
    done
  fi
}

# ifdown would release the leases that it finds. The files of the bridge keep them meanwhile.
hide_leases() {
  copy_leases "$card" "$bridge"
  sed -i '/^default-duid /!d' "/var/lib/dhcp/dhclient.$card.leases" "/var/lib/dhcp/dhclient6.$card.leases"
}

delete_leases() {
  rm -f "/var/lib/dhcp/dhclient.$bridge.leases" "/var/lib/dhcp/dhclient6.$bridge.leases" "/var/lib/dhcpcd/$bridge".lease*
}

# The default metric of dhcpcd is 1000 plus the index of the device. The saved command comes later, so its own -m wins.
dhcpcd_metric() {
  saved routes | sed -n 's/.* proto dhcp .*metric \([0-9]*\).*/-m \1/p' | grep -m 1 . ||
    grep -qsE '^\s*metric' /etc/dhcpcd.conf || echo "-m $((1000 + $(index_of "$card")))"
}

has_checked_link_local() { [ -z "$(ip -6 address show dev "$1" scope link tentative)" ]; }

# Starts the saved commands for a device. Both clients derive their IAID from the MAC, which card and bridge share.
start_clients() {
  options=
  if [ "$1" = "$bridge" ]; then
    case $(saved client) in
      dhclient) configuration=/etc/dhcp/dhclient.conf option=-cf ;;
      dhcpcd) configuration=/etc/dhcpcd.conf option=-f options=$(dhcpcd_metric) ;;
      *) return 0 ;;
    esac
    block="^([[:space:]]*interface[[:space:]]+\"?)$card(\"|[[:space:]]|\$)"
    if grep -qsE "$block" "$configuration"; then
      sed -E "s/$block/\1$bridge\2/" "$configuration" >"$state/client.conf"
      options="$options $option $state/client.conf"
    fi
  fi
  # When dhcpcd starts, it would turn off the autoconfiguration of the kernel that "inet6 auto" has turned on.
  protected=
  [ "$(saved client)" != dhcpcd ] || protected="-/proc/sys/net/ipv6/conf/$1/accept_ra -/proc/sys/net/ipv6/conf/$1/autoconf"
  number=0
  saved commands | sed "s/\.$card\./.$1./g; s/ $card *\$/ $1/" | while read -r program arguments; do
    number=$((number + 1))
    # dhclient exits if it cannot bind to its link-local address.
    case $arguments in -6*) within 5 has_checked_link_local "$1" ;; esac
    # The client continues in the background when it has a lease.
    systemd-run --quiet --collect --no-block --unit="kcore-lease-$1:$number" --description="DHCP client for $1, started by Kcore" \
      ${protected:+"--property=ReadOnlyPaths=$protected"} \
      --property=DefaultDependencies=no --property=Type=oneshot --remain-after-exit sh -fc "$program $options $arguments || true"
  done
}

card_has_its_client() { [ "$(client_of_card)" = "$(saved client)" ]; }
