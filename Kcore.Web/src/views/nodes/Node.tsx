import { Gauge as GaugeIcon, Info, RotateCw, Scale, Server, Trash2, Wrench } from "lucide-preact";
import { nodes, servingNode, vms } from "../../api/cluster";
import { findingsOf } from "../../api/findings";
import { useQuery } from "../../api/query";
import type { Node as Summary, Schema } from "../../api/types";
import { may } from "../../api/user";
import { NodeState, wordOf } from "../../kit/Badge";
import { Button, CopyButton } from "../../kit/Button";
import { openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { count, percent, size, sizeOf } from "../../kit/format";
import { Card, Columns, Empty, Fact, Facts, Loaded, PageHead, SectionHead } from "../../kit/Layout";
import { Menu } from "../../kit/Menu";
import { Gauge } from "../../kit/Progress";
import { RecentEvents } from "../activity/Events";
import { Load } from "../Load";
import { NicList } from "../networks/Nics";
import { Incidents } from "../overview/Incidents";
import { NodeDevices } from "../vms/Devices";
import { VmList } from "../vms/Vms";
import { Journal } from "./Journal";
import { Leftovers, Maintenance } from "./Maintenance";
import { meshPathText } from "./MeshPaths";
import { FailedReboot, Reboot } from "./Reboot";
import { RemoveNode } from "./RemoveNode";
import { useUsage } from "./usage";

const PARENT = { title: "Nodes", href: "#/nodes" };

const Capacity = ({ usage }: { usage: Schema<"NodeUsage"> | undefined }) => (
  <Card id="capacity" title="Capacity" icon={GaugeIcon}>
    {!usage ? <p>No load data.</p> : <>
      <div class="stack">
        <Gauge label="CPU" text={`${percent(usage.cpu, usage.processors)}% of ${count(usage.processors, "core")}`} part={usage.cpu} whole={usage.processors} />
        <Gauge label="Memory" text={sizeOf(usage.usedMemoryBytes, usage.memoryBytes)} part={usage.usedMemoryBytes} whole={usage.memoryBytes} />
        <Gauge label="Storage" text={sizeOf(usage.usedDiskBytes, usage.diskBytes)} part={usage.usedDiskBytes} whole={usage.diskBytes} />
      </div>
      {usage.vmMemoryBytes ? <p>{size(usage.vmMemoryBytes)} of memory are given to VMs.</p> : null}
    </>}
  </Card>
);

function Details({ node }: { node: Summary }) {
  const { name, drained, witness } = node, isAlive = node.status === "alive", own = vms.value.filter(vm => vm.node === name);
  const detail = useQuery("getNode", { name }).value, nics = useQuery("listNics", witness ? null : {}), usage = useUsage().get(name);
  const findings = findingsOf(`node/${name}`);
  return (
    <>
      <PageHead title={name} parent={PARENT} symbol={witness ? <Scale /> : <Server />} badge={<NodeState of={node} />}
        subtitle={witness ? "This node is a witness. It only votes, and takes no VMs, replicas or NICs." : `${node.address} · ${count(own.length, "VM")}`}>
        {isAlive && (drained || !witness) && (
          <Button needs="drainNode" icon={Wrench} onClick={() => openDialog(<Maintenance name={name} isEnding={drained} />)}>
            {drained ? "End maintenance mode…" : "Maintenance mode…"}
          </Button>
        )}
        {isAlive && <Button needs="rebootNode" icon={RotateCw} onClick={() => openDialog(<Reboot node={node} />)}>Reboot…</Button>}
        <Menu label="More actions" look="button square" items={[name !== servingNode.value && {
          label: "Remove…", icon: Trash2, needs: isAlive ? "leaveCluster" : "removeNode", isDanger: true, run: () => openDialog(<RemoveNode node={node} />),
        }]} />
      </PageHead>
      <Incidents findings={findings.map(one => one.action?.operation === "getNode" ? { ...one, action: undefined } : one)} />
      {detail?.warnings.map(text => <Warning key={text}>{text}</Warning>)}
      <FailedReboot name={name} />
      {drained && isAlive && <Leftovers name={name} own={own} />}
      <Columns>
        <Card id="facts" title="Details" icon={Info}>
          <Facts>
            <Fact name="Address" action={<CopyButton text={node.address} />}>{node.address}</Fact>
            <Fact name="Host address">{node.hostAddress}</Fact>
            <Fact name="Candidates">{detail?.candidates?.join(", ")}</Fact>
            <Fact name="Path in the mesh">{node.meshPath && meshPathText(node.meshPath)}</Fact>
            <Fact name="NIC">{detail?.underlayInterface && `${detail.underlayInterface}${detail.underlayMtu ? `, MTU ${detail.underlayMtu}` : ""}`}</Fact>
            <Fact name="Role">{wordOf(node.role)}</Fact>
            <Fact name="Version">{node.version}</Fact>
            <Fact name="Path to this node">{detail?.path && wordOf(detail.path.state)}</Fact>
          </Facts>
        </Card>
        <Capacity usage={usage} />
      </Columns>
      {usage && <Load node={name} capacity={{ cpu: usage.processors, memoryBytes: usage.memoryBytes }} />}
      {!witness && <>
        <SectionHead title="Virtual machines" />
        <VmList rows={own} />
        {isAlive && <NodeDevices node={name} />}
        <SectionHead title="NICs" />
        <Loaded answer={nics}>{rows => <NicList rows={rows.filter(nic => nic.node === name)} />}</Loaded>
      </>}
      {isAlive && <RecentEvents of={{ targetNode: name }} />}
      {isAlive && may("getJournal") && <Journal node={name} />}
    </>
  );
}

export function Node({ name }: { name: string }) {
  const node = nodes.value.find(other => other.name === name);
  return node ? <Details node={node} /> : (
    <>
      <PageHead title={name} parent={PARENT} />
      <div class="card"><Empty icon={Server} title="There is no such node" action={<Button href={PARENT.href}>All nodes</Button>} /></div>
    </>
  );
}
