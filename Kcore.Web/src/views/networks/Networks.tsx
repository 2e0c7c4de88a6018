import { Cable, Network as NetworkIcon, Plus } from "lucide-preact";
import { networks, vms } from "../../api/cluster";
import type { Network } from "../../api/types";
import { Button } from "../../kit/Button";
import { count } from "../../kit/format";
import { Empty } from "../../kit/Layout";
import { List, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { kindOf } from "./choices";
import { connectLan } from "./ConnectLan";
import { createNetwork } from "./CreateNetwork";
import { serves } from "./forwarding";
import { NetworkLink, hrefOfNetwork } from "./NetworkLink";
import { subnetOf } from "./subnets";

function ReadyOn({ of: { node, nodes, readyNodes } }: { of: Network }) {
  const text = `${readyNodes} of ${count(nodes, "node")}`;
  return <><span class={readyNodes === nodes ? "" : "warn"}>{text}</span><small>{node}</small></>;
}

export function Networks() {
  const all = networks.value;
  const columns: Column<Network>[] = [
    {
      title: "Name", value: n => n.name,
      cell: n => <><NetworkLink name={n.name} node={n.node} />{n.conflict && <small class="bad">{n.conflict}</small>}</>,
    },
    { title: "Type", value: n => `${kindOf(n)} ${n.type}`, cell: n => <>{kindOf(n)}<small>{n.type}</small></> },
    { title: "Subnet", value: subnetOf },
    { title: "Gateway", value: n => n.type === "routed" || !subnetOf(n) ? undefined : n.gatewayIp },
    { title: "DHCP", value: n => n.type === "bridge" ? "From the LAN" : n.type === "routed" ? undefined : n.dhcp === false ? "Off" : "On" },
    { title: "Ready on", order: n => n.nodes, cell: n => <ReadyOn of={n} /> },
    { title: "VMs", kind: "number", value: n => vms.value.filter(vm => serves(n, vm)).length },
    { title: "NICs", kind: "number", value: n => n.nics },
  ];
  return (
    <>
      <SectionTitle>
        {!all.some(n => n.type === "bridge" && n.allNodes) && <Button needs="createNetwork" icon={Cable} onClick={connectLan}>Connect VMs to my LAN</Button>}
        <Button needs="createNetwork" kind="primary" icon={Plus} onClick={createNetwork}>Create network</Button>
      </SectionTitle>
      <List id="networks" label="Networks" placeholder="Name or subnet" columns={columns} rows={all} keyOf={n => `${n.name} ${n.node}`}
        hrefOf={n => hrefOfNetwork(n.name, n.node)}
        empty={<Empty icon={NetworkIcon} title="No networks">Connect VMs to your LAN, or create a private network for them.</Empty>} />
    </>
  );
}
