import { ArrowRight, Plus, Scale, Server } from "lucide-preact";
import { addressOf, nodes, status, vms } from "../../api/cluster";
import { stateOf } from "../../api/findings";
import type { Node, Schema } from "../../api/types";
import { Mark, NodeState, toneOf, wordOf } from "../../kit/Badge";
import { count, percent, size, sizeOf } from "../../kit/format";
import { Card, Link } from "../../kit/Layout";
import { Gauge } from "../../kit/Progress";
import { href } from "../../kit/route";
import { addNode } from "../nodes/AddNode";
import { useUsage } from "../nodes/usage";
import { isTroubled } from "../vms/vm";

type Usage = Schema<"NodeUsage">;

const VMS_MAX = 9;

const Head = ({ node, detail }: { node: Node; detail?: string }) => (
  <div class="node-head">
    <span class="symbol">{node.witness ? <Scale /> : <Server />}</span>
    <div><h3><Link page="nodes" name={node.name} /></h3><small>{node.address}{detail}</small></div>
    <NodeState of={node} />
  </div>
);

function Guests({ node }: { node: Node }) {
  const own = vms.value.filter(vm => vm.node === node.name).sort((a, b) => Number(isTroubled(b)) - Number(isTroubled(a)));
  const fates = status.value?.findings?.find(finding => finding.kind === "dead" && finding.object === `node/${node.name}`)?.vms ?? [];
  const gone = fates.filter(fate => fate.node && !own.some(vm => vm.name === fate.name)).slice(0, Math.max(0, VMS_MAX - own.length));
  if (own.length + gone.length === 0) return <p>{node.witness ? "Runs no VMs. Keep it on: the cluster needs its vote if a server fails." : "No VMs."}</p>;
  return (
    <ul>
      {own.slice(0, own.length > VMS_MAX ? VMS_MAX - 1 : VMS_MAX).map(vm => (
        <li key={vm.name}>
          <Mark tone={toneOf(stateOf(vm))} /><a href={href("vms", addressOf(vm))}>{vm.name}</a>
          <small class={vm.state === "Running" ? "unseen" : toneOf(stateOf(vm))}>{wordOf(stateOf(vm)).toLowerCase()}</small>
        </li>
      ))}
      {own.length > VMS_MAX && <li><a href={href("nodes", node.name)}>{own.length - VMS_MAX + 1} more</a></li>}
      {gone.map(fate =>
        <li key={fate.name}><ArrowRight class="mark quiet" /><a href={href("vms", fate.name)}>{fate.name}</a><small>on {fate.node}</small></li>)}
    </ul>
  );
}

const Gauges = ({ usage, isWitness }: { usage: Usage; isWitness?: boolean }) => (
  <>
    <Gauge label="CPU" part={usage.cpu} whole={usage.processors} />
    {!isWitness && <Gauge label="Memory" part={usage.usedMemoryBytes} whole={usage.memoryBytes} />}
    {!isWitness && <Gauge label="Storage" part={usage.usedDiskBytes} whole={usage.diskBytes} />}
  </>
);

export function NodeCards() {
  const usages = useUsage();
  return (
    <div class="node-cards">
      {nodes.value.map(node => {
        const usage = usages.get(node.name), isServer = node.status === "alive" && !node.witness;
        return (
          <section key={node.id} class={`card node ${node.status === "alive" ? "" : "absent"} ${isServer ? "server" : ""}`}>
            <Head node={node} detail={isServer && usage ? ` · ${count(usage.processors, "core")} · ${size(usage.memoryBytes)}` : undefined} />
            <div class="gauges">{usage ? <Gauges usage={usage} isWitness={node.witness} /> : <Gauge label="No load data" text="" part={0} whole={1} />}</div>
            <Guests node={node} />
          </section>
        );
      })}
    </div>
  );
}

const Missing = ({ title, text, isWitness }: { title: string; text: string; isWitness: boolean }) => (
  <button type="button" class="node absent missing" onClick={() => addNode({ isWitness })}><Plus /><span><b>{title}</b><small>{text}</small></span></button>
);

/** The nodes of a new cluster, and those that high availability still needs. */
export function YourCluster() {
  const usages = useUsage(), all = nodes.value;
  return (
    <Card id="your-cluster" title="Your cluster">
      <div class="chain">
        {all.map(node => {
          const usage = node.witness ? undefined : usages.get(node.name);
          return (
            <div class="node" key={node.id}>
              <Head node={node} />
              {usage && all.length < 3 && <>
                <Gauge label="CPU" text={`${percent(usage.cpu, usage.processors)}% of ${count(usage.processors, "core")}`}
                  part={usage.cpu} whole={usage.processors} />
                <Gauge label="Memory" text={sizeOf(usage.usedMemoryBytes, usage.memoryBytes)} part={usage.usedMemoryBytes} whole={usage.memoryBytes} />
                <Gauge label="Storage" text={sizeOf(usage.usedDiskBytes, usage.diskBytes)} part={usage.usedDiskBytes} whole={usage.diskBytes} />
              </>}
            </div>
          );
        })}
        {all.filter(node => !node.witness).length < 2 && <Missing title="Second node" text="Will hold the replicas" isWitness={false} />}
        {all.length < 3 && !all.some(node => node.witness) && <Missing title="Witness" text="A small third host that votes" isWitness />}
      </div>
      <p>With all three, a VM with high availability restarts on the other node with every flushed write. Plain disks are enough.</p>
    </Card>
  );
}
