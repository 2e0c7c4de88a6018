import { ExternalLink, Globe, Plus } from "lucide-preact";
import { useState } from "preact/hooks";
import { call } from "../../api/client";
import { nodes } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Network, Vm } from "../../api/types";
import { Button, CopyButton } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { command } from "../../kit/format";
import { Card, Empty, Loaded } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { List, Table, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { forwarding, keyOf, leadsTo, serves, type Port } from "./forwarding";
import { ForwardPort, whyNoPorts } from "./ForwardPort";
import { NetworkLink } from "./NetworkLink";
import "./networks.css";

const URLS_MAX = 4;

export const forwardPort = (vm?: Vm) => openDialog(<ForwardPort vm={vm} />);

function Urls({ of: { urls } }: { of: Port }) {
  const [isOpen, setOpen] = useState(false);
  const nodeOf = (url: string) => nodes.value.find(({ address }) => url.includes(`/${address}:`))?.name;
  if (urls.length === 0) return <>No node forwards it now</>;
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

const Target = ({ of: { target, targetPort, guest } }: { of: Port }) =>
  <><span class="name">{target}</span>, port {targetPort}{!guest && <small class="warn">Matches no guest</small>}</>;

const COLUMNS: Column<Port>[] = [
  { title: "Port", value: port => port.port, cell: port => <>{port.port}<small>{port.protocol.toUpperCase()}</small></> },
  { title: "Leads to", value: port => `${port.target} ${port.targetPort}`, cell: port => <Target of={port} /> },
  { title: "Network", value: port => port.network, cell: port => <NetworkLink name={port.network} node={port.networkNode} /> },
  { title: "Reachable at", cell: port => <Urls of={port} /> },
];

function StopForwarding({ of: { network, networkNode, rule, port, target } }: { of: Port }) {
  async function stop() {
    await call("setNetwork", { name: network, targetNode: networkNode }, { unpublish: [rule] });
    notify(`Port ${port} is no longer forwarded`);
  }

  return (
    <Dialog title={`Stop forwarding port ${port}?`} submit="Stop forwarding" isDanger onSubmit={stop}
      command={command("kctl", "set", "network", network, "--unpublish", rule, networkNode && "--target-node", networkNode)}>
      <p>Clients can then no longer connect to {target} at this port of the hosts.</p>
    </Dialog>
  );
}

const TABLE = {
  label: "Forwarded ports",
  columns: COLUMNS,
  keyOf,
  actions: (port: Port) => (
    <Button needs="setNetwork" label={`Stop forwarding port ${port.port}`} onClick={() => openDialog(<StopForwarding of={port} />)}>
      Stop forwarding…
    </Button>
  ),
};

/** The forwarded ports of one network, or those of a VM in its networks. */
export function PortsCard({ network, vm }: { network?: Network; vm?: Vm }) {
  const answer = useQuery("listPorts", {}), isAble = !vm || forwarding().some(one => serves(one, vm));
  const isMeant = (port: Port) => vm ? leadsTo(port, vm) : port.network === network?.name && port.networkNode === network.node;
  const open = () => openDialog(<ForwardPort vm={vm} only={network} />);
  const none = `No port is forwarded. Other computers need one, or a route, to reach ${vm?.name ?? "the guests"}.`;
  return (
    <Card id="ports" title="Port forwarding" icon={Globe} actions={isAble && <Button needs="setNetwork" onClick={open}>Forward a port</Button>}>
      <Loaded answer={answer}>
        {ports => <Table {...TABLE} rows={ports.filter(isMeant)} empty={<p>{isAble ? none : whyNoPorts(vm)}</p>} />}
      </Loaded>
    </Card>
  );
}

export function Ports() {
  const answer = useQuery("listPorts", {});
  return (
    <>
      <SectionTitle><Button needs="setNetwork" kind="primary" icon={Plus} onClick={() => forwardPort()}>Forward a port</Button></SectionTitle>
      <Loaded answer={answer}>{ports => (
        <List id="ports" placeholder="Port, guest or network" {...TABLE} rows={ports}
          empty={<Empty icon={Globe} title="No forwarded ports">Forward a port, so that other computers reach a VM in a private network.</Empty>} />
      )}</Loaded>
    </>
  );
}
