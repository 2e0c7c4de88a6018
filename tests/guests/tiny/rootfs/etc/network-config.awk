# Reads the part of a NoCloud network-config (version 2) that Kcore writes, and prints one line for each NIC:
#   MAC static|dhcp MTU GATEWAY NAMESERVERS ADDRESSES DOMAINS
# A dash stands for a missing value, commas separate several values.

function join(list, value) { return list == "-" ? value : list "," value }

function begin() {
  mac = mtu = gateway = servers = addresses = domains = "-"
  method = "static"
}

function finish() {
  if (mac != "-") print mac, method, mtu, gateway, servers, addresses, domains
  begin()
}

BEGIN { begin() }

{
  # Quotes, brackets and commas; \047 is the single quote.
  gsub(/[][",\047]/, " ")
  match($0, /^ */)
}

# The name of the next NIC below "ethernets:".
RLENGTH == 2 { finish(); next }
RLENGTH == 4 && $1 != "-" { section = $1 }
$1 == "macaddress:" { mac = tolower($2) }
$1 == "mtu:" { mtu = $2 }
$1 == "dhcp4:" && $2 == "true" { method = "dhcp" }

section == "routes:" {
  for (i = 1; i < NF; i++) if ($i == "via:") gateway = $(i + 1)
}

section == "addresses:" || section == "nameservers:" {
  for (i = 1; i <= NF; i++) {
    if ($i == "-" || $i ~ /:$/) continue
    if (section == "addresses:") addresses = join(addresses, $i)
    else if ($1 == "search:") domains = join(domains, $i)
    else servers = join(servers, $i)
  }
}

END { finish() }
