import { networks, vms } from "../../api/cluster";
import type { Network } from "../../api/types";
import { compare } from "../../kit/format";
import { subnetOf } from "./subnets";

const isOnAllNodes = (network: Pick<Network, "type" | "allNodes">) =>
  ["vxlan", "routed"].includes(network.type) || Boolean(network.allNodes);

/** Who reaches the guests, in a few words. */
export function kindOf(network: Pick<Network, "type" | "allNodes" | "vlan">) {
  const kind = network.type === "bridge" ? network.vlan ? `VLAN ${network.vlan}` : "Your LAN" : network.type === "routed" ? "Containers" : "Private";
  return `${kind}, ${isOnAllNodes(network) ? "on all nodes" : "one node only"}`;
}

function vmsByNetwork() {
  const counts = new Map<string, number>();
  for (const name of vms.value.flatMap(vm => vm.networks ?? [])) counts.set(name, (counts.get(name) ?? 0) + 1);
  return counts;
}

/** The networks that a VM can use. Those of all nodes come first, because only their VMs can migrate. */
export function networkChoices() {
  const counts = vmsByNetwork(), rank = (network: Network) => network.name === "default" ? 2 : isOnAllNodes(network) ? 0 : 1;
  return [...new Map(networks.value.filter(network => network.type !== "routed").map(network => [network.name, network])).values()]
    .sort((a, b) => rank(a) - rank(b) || (counts.get(b.name) ?? 0) - (counts.get(a.name) ?? 0) || compare(a.name, b.name))
    .map(network => {
      const notes = [subnetOf(network), network.vlan > 0 && `VLAN ${network.vlan}`, !isOnAllNodes(network) && "one node only"].filter(Boolean);
      return { value: network.name, label: notes.length > 0 ? `${network.name} (${notes.join(", ")})` : network.name, type: network.type };
    });
}
