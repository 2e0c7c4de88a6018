import { ExternalLink, Globe, Plus } from "lucide-preact";
import { useState } from "preact/hooks";
import { call } from "../../api/client";
import { nodes } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Vm } from "../../api/types";
import { Button, CopyButton } from "../../kit/Button";
import { openDialog } from "../../kit/Dialog";
import { Card, Empty, Link, Loaded } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { List, Table, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { portsOf, useForwarding, type Forwarding, type Port } from "./forwarding";
import { ForwardPort, whyNoPorts } from "./ForwardPort";
import "./networks.css";

const URLS_MAX = 4;

export const forwardPort = (vm?: Vm) => openDialog(<ForwardPort vm={vm} />);

function Urls({ of: { network, node, port, protocol, guest, to } }: { of: Port }) {
  const detail = useQuery("getNetwork", { name: network.name, targetNode: network.home }).value, [isOpen, setOpen] = useState(false);
  const alike = detail?.publishedUrls?.filter(entry => entry.port.endsWith(`:${port}/${protocol} -> ${guest}:${to}`)) ?? [];
  const urls = (alike.find(entry => entry.port.startsWith(`${node ?? "*"}:`)) ?? alike[0])?.urls ?? [];
  const nodeOf = (url: string) => nodes.value.find(({ address }) => url.includes(`/${address}:`) || url.startsWith(`${address}:`))?.name;
  if (urls.length === 0) return <>{alike.length > 0 ? "No node forwards it now" : node ?? "All nodes"}</>;
  return (
    <ul class="port-urls">
      {(isOpen ? urls : urls.slice(0, URLS_MAX)).map(url => (
        <li key={url}>
          {/^https?:/.test(url) ? <a class="inline" href={url} target="_blank" rel="noreferrer">{url}<ExternalLink /></a> : url}
          <small>{nodeOf(url)}</small><CopyButton text={url} />
        </li>
      ))}
      {!isOpen && urls.length > URLS_MAX && <li><Button kind="link" onClick={() => setOpen(true)}>{urls.length - URLS_MAX} more</Button></li>}
    </ul>
  );
}

/** The target can also be a floating address. The name of a guest has no dots. */
function Target({ of: { network, guest, to } }: { of: Port }) {
  const nics = useQuery("listNics", { network: network.name }).value, isUnknown = nics && !guest.includes(".") && !nics.some(nic => nic.name === guest);
  return <><span class="name">{guest}</span>, port {to}{isUnknown && <small class="warn">Matches no guest</small>}</>;
}

const COLUMNS: Column<Port>[] = [
  { title: "Port", value: port => port.port, cell: port => <>{port.port}<small>{port.protocol.toUpperCase()}</small></> },
  { title: "Leads to", value: port => `${port.guest} ${port.to}`, cell: port => <Target of={port} /> },
  { title: "Network", value: port => port.network.name, cell: port => <Link page="networks" name={port.network.name} /> },
  { title: "Reachable at", cell: port => <Urls of={port} /> },
];

async function stop({ network, rule, port }: Port) {
  await call("setNetwork", { name: network.name, targetNode: network.home }, { unpublish: [rule] });
  notify(`Port ${port} is no longer forwarded`);
}

const TABLE = {
  label: "Forwarded ports",
  columns: COLUMNS,
  keyOf: ({ network, rule }: Port) => [network.name, network.home, rule].join(),
  actions: (port: Port) => <Button needs="setNetwork" label={`Stop forwarding port ${port.port}`} onClick={() => stop(port)}>Stop forwarding</Button>,
};

/** The forwarded ports of one network, or those of a VM in its networks. */
export function PortsCard({ networks, vm }: { networks: Forwarding[]; vm?: Vm }) {
  const open = () => openDialog(<ForwardPort vm={vm} only={vm ? undefined : networks[0]} />), isAble = networks.length > 0;
  return (
    <Card id="ports" title="Port forwarding" icon={Globe} actions={isAble && <Button needs="setNetwork" onClick={open}>Forward a port</Button>}>
      <Table {...TABLE} rows={networks.flatMap(portsOf).filter(port => !vm || port.guest === vm.name)}
        empty={<p>{isAble ? `No port is forwarded. Other computers need one, or a route, to reach ${vm?.name ?? "the guests"}.` : whyNoPorts(vm)}</p>} />
    </Card>
  );
}

export function Ports() {
  const answer = useForwarding();
  return (
    <>
      <SectionTitle><Button needs="setNetwork" kind="primary" icon={Plus} onClick={() => forwardPort()}>Forward a port</Button></SectionTitle>
      <Loaded answer={answer}>{networks => (
        <List id="ports" placeholder="Port, guest or network" {...TABLE} rows={networks.flatMap(portsOf)}
          empty={<Empty icon={Globe} title="No forwarded ports">Forward a port, so that other computers reach a VM in a private network.</Empty>} />
      )}</Loaded>
    </>
  );
}
