import { Cable, Network as NetworkIcon, Plus } from "lucide-preact";
import { networks } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Network } from "../../api/types";
import { Button } from "../../kit/Button";
import { Empty, Link } from "../../kit/Layout";
import { href } from "../../kit/route";
import { List, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { kindOf, vmsByNetwork } from "./choices";
import { connectLan } from "./ConnectLan";
import { createNetwork } from "./CreateNetwork";
import { subnetOf } from "./subnets";

export function Networks() {
  const all = networks.value, guests = vmsByNetwork(), nics = useQuery("listNics", {}).value, nicCounts = new Map<string, number>();
  for (const { network } of nics ?? []) nicCounts.set(network, (nicCounts.get(network) ?? 0) + 1);
  const columns: Column<Network>[] = [
    { title: "Name", value: n => n.name, cell: n => <><Link page="networks" name={n.name} />{n.conflict && <small class="bad">{n.conflict}</small>}</> },
    { title: "Type", value: n => `${kindOf(n)} ${n.type}`, cell: n => <>{kindOf(n)}<small>{n.type}</small></> },
    { title: "Subnet", value: subnetOf },
    { title: "Gateway", value: n => n.type === "routed" || !subnetOf(n) ? undefined : n.gatewayIp },
    { title: "DHCP", value: n => n.type === "bridge" ? "From the LAN" : n.type === "routed" ? undefined : n.dhcp === false ? "Off" : "On" },
    { title: "Nodes", kind: "number", value: n => n.nodes },
    { title: "VMs", kind: "number", value: n => guests.get(n.name) ?? 0 },
    { title: "NICs", kind: "number", value: n => nics && (nicCounts.get(n.name) ?? 0) },
  ];
  return (
    <>
      <SectionTitle>
        {!all.some(n => n.type === "bridge" && n.allNodes) && <Button needs="createNetwork" icon={Cable} onClick={connectLan}>Connect VMs to my LAN</Button>}
        <Button needs="createNetwork" kind="primary" icon={Plus} onClick={createNetwork}>Create network</Button>
      </SectionTitle>
      <List id="networks" label="Networks" placeholder="Name or subnet" columns={columns} rows={all} keyOf={n => `${n.name} ${n.type} ${n.gatewayIp}`}
        hrefOf={n => href("networks", n.name)}
        empty={<Empty icon={NetworkIcon} title="No networks">Connect VMs to your LAN, or create a private network for them.</Empty>} />
    </>
  );
}
