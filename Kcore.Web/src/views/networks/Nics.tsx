import { EthernetPort } from "lucide-preact";
import { addressOf, vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { user } from "../../api/user";
import { State } from "../../kit/Badge";
import { Empty, Link, Loaded } from "../../kit/Layout";
import { href } from "../../kit/route";
import { List, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { NetworkLink } from "./NetworkLink";
import { addressesOf, NicAddresses } from "./NicAddresses";

type Nic = Schema<"NicInfo">;

export const nicKey = (nic: Pick<Nic, "name" | "network" | "node">) => `${nic.name} ${nic.network} ${nic.node}`;

export function NicList({ rows }: { rows: Nic[] }) {
  const owners = new Map(vms.value.map(vm => [`${vm.name}@${vm.node}`, vm]));
  const columns: Column<Nic>[] = [
    {
      title: "Guest", value: nic => nic.name,
      cell: ({ name, node }) => {
        const vm = owners.get(`${name}@${node}`);
        return vm ? <a class="name" href={href("vms", addressOf(vm))}>{name}</a> : name;
      },
    },
    { title: "Network", value: nic => nic.network, cell: nic => <NetworkLink name={nic.network} node={nic.node} /> },
    { title: "Address", value: nic => addressesOf(nic).join(" "), cell: nic => <NicAddresses nic={nic} /> },
    { title: "MAC", value: nic => nic.mac },
    { title: "Node", value: nic => nic.node, cell: nic => <Link page="nodes" name={nic.node} /> },
    { title: "State", kind: "text", value: nic => nic.state, cell: nic => <><State of={nic.state} /><small>{nic.reason}</small></> },
  ];
  return (
    <List id="nics" label="NICs" placeholder="Guest, address or MAC" columns={columns} rows={rows} keyOf={nicKey}
      filters={[{ name: "state", title: "State", valuesOf: nic => [nic.state] }]}
      empty={
        <Empty icon={EthernetPort} title={user.value?.vms ? "No NICs of your VMs" : "No NICs"}>
          A VM gets a NIC when you create it, and further ones in its tab “Network”.
        </Empty>
      } />
  );
}

export function Nics() {
  const answer = useQuery("listNics", {});
  return <><SectionTitle /><Loaded answer={answer}>{rows => <NicList rows={rows} />}</Loaded></>;
}
