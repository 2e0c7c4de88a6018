import { Info, Network as NetworkIcon, Server, Settings2, Trash2 } from "lucide-preact";
import { useState } from "preact/hooks";
import { call } from "../../api/client";
import { findingsOf } from "../../api/findings";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { ConfirmLoss, Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { command, compare, count } from "../../kit/format";
import { Card, Columns, Fact, Facts, Link, Loaded, PageHead, SectionHead } from "../../kit/Layout";
import { Menu } from "../../kit/Menu";
import { Table } from "../../kit/Table";
import { Incidents } from "../overview/Incidents";
import { Hidden } from "../sections";
import { Addresses } from "./Addresses";
import { ChangeNetwork } from "./ChangeNetwork";
import { kindOf } from "./choices";
import { forwarding } from "./forwarding";
import { NicList } from "./Nics";
import { PortsCard } from "./Ports";
import { numberOf } from "./subnets";

interface Props { network: Schema<"NetworkDetail"> }

const PARENT = { title: "Networks", href: "#/networks" }, NODES_MAX = 6, GUESTS_MAX = 20;

const onOff = (isOn: boolean | undefined) => isOn ? "On" : "Off";

function DeleteNetwork({ network }: Props) {
  const { name } = network, targetNode = network.node, { value, error } = useQuery("listNics", { network: name });
  const users = value?.filter(nic => !targetNode || nic.node === targetNode) ?? [];
  if (users.length > 0) {
    return (
      <Dialog key="used" title={`${name} is in use`}>
        <p>These guests are connected to the network. Delete or detach them first:</p>
        <ul class="bullets">
          {users.slice(0, GUESTS_MAX).map(nic => <li key={nic.attachmentId}>{nic.name} on {nic.node}</li>)}
          {users.length > GUESTS_MAX && <li>{users.length - GUESTS_MAX} more</li>}
        </ul>
      </Dialog>
    );
  }

  return (
    <ConfirmLoss title={`Delete the network ${name}?`} submit="Delete" disabled={!value && !error}
      command={command("kctl", "delete", "network", name, targetNode && "--target-node", targetNode)}
      losses={[`The network on ${targetNode ?? "all its nodes"}`, network.published.length > 0 && count(network.published.length, "forwarded port")]}
      onSubmit={async () => { await call("deleteNetwork", { name, targetNode }); return PARENT.href; }} />
  );
}

function Settings({ network }: Props) {
  const { type } = network, isKnown = numberOf(network.gatewayIp) > 0;
  return (
    <Card id="facts" title="Settings" icon={Info}>
      <Facts>
        <Fact name="Type">{type}</Fact>
        <Fact name="Subnet">{isKnown && network.networkCidr}</Fact>
        <Fact name="Gateway">{isKnown && type !== "routed" && network.gatewayIp}</Fact>
        <Fact name="IPv6 prefix">{network.ipv6Cidr}</Fact>
        <Fact name="VLAN">{network.vlan > 0 && network.vlan}</Fact>
        <Fact name="Uplink">{network.uplink}</Fact>
        <Fact name="MTU">{network.mtu}</Fact>
        <Fact name="DHCP">{type === "bridge" ? "From the LAN" : type === "vxlan" ? onOff(network.dhcp) : network.dhcpRange}</Fact>
        <Fact name="DNS domain">{network.domain}</Fact>
        <Fact name="Outbound NAT">{!(type === "bridge" && network.allNodes) && onOff(network.outboundNat)}</Fact>
        <Fact name="Isolated">{type === "vxlan" && onOff(network.isolated)}</Fact>
        <Fact name="Public access">
          {network.publicAccess ? "All ports, from the LAN and the internet" : network.publicAccess === false && "Only forwarded ports"}
        </Fact>
        <Fact name="Encryption">{network.encryption === "wireguard" ? "WireGuard" : network.encryption && "Off"}</Fact>
      </Facts>
    </Card>
  );
}

/** Nodes with a problem come first. */
function NodeStates({ network }: Props) {
  const [isOpen, setOpen] = useState(false);
  const isFine = (node: Schema<"NetworkNode">) => Number(node.presentState === "Ready" && !node.warning);
  const rows = [...network.nodes].sort((a, b) => isFine(a) - isFine(b) || compare(a.node, b.node));
  return (
    <Card id="network-nodes" title="Nodes" icon={Server}
      actions={!isOpen && rows.length > NODES_MAX && <Button kind="link" onClick={() => setOpen(true)}>Show all {rows.length}</Button>}>
      <Table label="The state on each node" rows={isOpen ? rows : rows.slice(0, NODES_MAX)} keyOf={node => node.nodeId} empty={<p>No node has it yet.</p>}
        columns={[
          { title: "Node", cell: node => <><Link page="nodes" name={node.node} /><small>{node.uplink ?? node.subnet}</small></> },
          {
            title: "State", kind: "text",
            cell: ({ presentState = "Unknown", health, reason, warning }) => <>
              <State of={presentState} /><small>{health === "dead" ? "The node is down" : reason}</small>
              {warning && <small class="warn">{warning}</small>}
            </>,
          },
        ]} />
    </Card>
  );
}

function Details({ network }: Props) {
  const { name, type, state = "Unknown", readyNodes: ready } = network, nics = useQuery("listNics", { network: name });
  const isOwn = name !== "default", home = isOwn ? network.node : undefined;
  const withPorts = forwarding().find(other => other.name === name && other.node === home);
  return (
    <>
      <PageHead title={name} parent={PARENT} symbol={<NetworkIcon />} badge={<State of={state} />}
        subtitle={`${kindOf(network)} · ready on ${ready} of ${count(network.nodes.length, "node")}`}>
        {isOwn && <>
          <Button needs="setNetwork" icon={Settings2} onClick={() => openDialog(<ChangeNetwork network={network} />)}>Change…</Button>
          <Menu label="More actions" look="button square" items={[
            { label: "Delete…", icon: Trash2, needs: "deleteNetwork", isDanger: true, run: () => openDialog(<DeleteNetwork network={network} />) },
          ]} />
        </>}
      </PageHead>
      <Hidden />
      {network.conflicts.map(text => <Warning key={text}>{text}</Warning>)}
      <Incidents findings={findingsOf(`network/${name}`)} />
      <Columns><Settings network={network} /><NodeStates network={network} /></Columns>
      {withPorts && <PortsCard network={withPorts} />}
      {type !== "routed" && <Addresses network={network} />}
      <SectionHead title="NICs" />
      <Loaded answer={nics}>{rows => <NicList rows={rows.filter(nic => (home ?? nic.node) === nic.node)} />}</Loaded>
    </>
  );
}

/** @param name Has the node after an `@` if several nodes have a network with this name. */
export function Network({ name }: { name: string }) {
  const [plain = "", targetNode] = name.split("@"), answer = useQuery("getNetwork", { name: plain, targetNode });
  return <>{!answer.value && <PageHead title={name} parent={PARENT} />}<Loaded answer={answer}>{network => <Details network={network} />}</Loaded></>;
}
