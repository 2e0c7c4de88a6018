// Arithmetic with IPv4 addresses.

import type { Network } from "../../api/types";

export const numberOf = (address: string) => address.trim().split(".").reduce((sum, part) => sum * 256 + Number(part), 0);

export const textOf = (address: number) => [24, 16, 8, 0].map(shift => (address >>> shift) & 255).join(".");

/** Undefined if the gateway is unknown, as it is in a VLAN. */
function rangeOf({ gatewayIp, internalNetmask }: Network) {
  const gateway = numberOf(gatewayIp), size = 2 ** 32 - numberOf(internalNetmask);
  return gateway > 0 && size > 0 && size < 2 ** 32 ? { first: gateway - gateway % size, size } : undefined;
}

export function subnetOf(network: Network) {
  const range = rangeOf(network);
  return range && `${textOf(range.first)}/${32 - Math.log2(range.size)}`;
}

/** Returns the gateway of a /24 that overlaps no network and contains no host. Empty if there is no such subnet. */
export function freeGateway(networks: Network[], hosts: string[]) {
  const used = [...networks.flatMap(network => rangeOf(network) ?? []), ...hosts.map(host => ({ first: numberOf(host), size: 1 }))];
  const candidates = ["10.250.0.0", "172.28.0.0"].flatMap(base => Array.from({ length: 256 }, (_, i) => numberOf(base) + 256 * i));
  const free = candidates.find(start => !used.some(({ first, size }) => first < start + 256 && start < first + size));
  return free === undefined ? "" : `${textOf(free + 1)}/24`;
}
