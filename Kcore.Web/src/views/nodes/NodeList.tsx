import { Server } from "lucide-preact";
import { nodes, vms } from "../../api/cluster";
import { findings as all, needsAttention } from "../../api/findings";
import type { Node, Schema } from "../../api/types";
import { NodeState } from "../../kit/Badge";
import { compare, count, percent, size, sizeOf } from "../../kit/format";
import { Empty, Link } from "../../kit/Layout";
import { Meter } from "../../kit/Progress";
import { href } from "../../kit/route";
import { List, Table, type Column } from "../../kit/Table";
import { useUsage } from "./usage";
import "./nodes.css";

/** `place` is the position in the order by urgency and name. */
interface Row { node: Node; usage: Schema<"NodeUsage"> | undefined; vms: number; findings: number; urgency: number; place: number }

const FULL = 90;

const urgencyOf = (node: Node, findings: number) =>
  node.status === "dead" ? 4 : node.status === "suspect" ? 3 : findings > 0 ? 2 : Number(node.drained || node.status !== "alive");

function countBy(names: (string | undefined)[]) {
  const counts = new Map<string | undefined, number>();
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
  return counts;
}

function load(title: string, read: (usage: Schema<"NodeUsage">) => [number, number], text: (part: number, whole: number) => string): Column<Row> {
  return {
    title,
    order: ({ usage }) => usage ? percent(...read(usage)) : -1,
    cell: ({ usage }) => {
      const [part, whole] = usage ? read(usage) : [0, 0];
      return whole > 0 && (
        <div class={`gauge node-load ${percent(part, whole) >= FULL ? "full" : ""}`}>
          {text(part, whole)}<Meter part={part} whole={whole} label={title} />
        </div>
      );
    },
  };
}

const COLUMNS: Column<Row>[] = [
  {
    title: "Node", value: ({ node }) => `${node.name} ${node.address}`, order: row => row.place,
    cell: ({ node }) => <><Link page="nodes" name={node.name} /><small>{node.address}{node.witness && " · Witness"}</small></>,
  },
  {
    title: "State", value: ({ node }) => node.status, order: row => -row.urgency,
    cell: ({ node, findings }) => <><NodeState of={node} />{findings > 0 && <small class="warn">{count(findings, "finding")}</small>}</>,
  },
  load("CPU", usage => [usage.cpu, usage.processors], (part, whole) => `${percent(part, whole)}% of ${count(whole, "core")}`),
  load("Memory", usage => [usage.usedMemoryBytes, usage.memoryBytes], sizeOf),
  load("Storage", usage => [usage.usedDiskBytes, usage.diskBytes], sizeOf),
  {
    title: "VMs", kind: "number", value: row => row.vms,
    cell: ({ vms: number, usage }) => <>{number}{usage?.vmMemoryBytes ? <small>{size(usage.vmMemoryBytes)} memory</small> : null}</>,
  },
  { title: "Version", value: ({ node }) => node.version },
];

const SEGMENTS = [
  { value: "attention", title: "Needs attention", has: (row: Row) => row.urgency > 1 },
  { value: "maintenance", title: "Maintenance mode", has: (row: Row) => row.node.drained },
];

/** Nodes with a problem come first. With `mostUrgent`, the list has only that many rows. */
export function NodeList({ mostUrgent }: { mostUrgent?: number }) {
  const usages = useUsage(), guests = countBy(vms.value.map(vm => vm.node));
  const problems = countBy(all.value.filter(needsAttention).flatMap(finding => finding.objects ?? []));
  const rows = nodes.value
    .map(node => {
      const findings = node.status === "alive" ? problems.get(`node/${node.name}`) ?? 0 : 0;
      return { node, findings, usage: usages.get(node.name), vms: guests.get(node.name) ?? 0, urgency: urgencyOf(node, findings) };
    })
    .sort((a, b) => b.urgency - a.urgency || compare(a.node.name, b.node.name))
    .map((row, place) => ({ ...row, place }));
  const table = {
    label: "Nodes", columns: COLUMNS, keyOf: (row: Row) => row.node.id, hrefOf: (row: Row) => href("nodes", row.node.name),
    empty: <Empty icon={Server} title="No nodes" />,
  };
  return mostUrgent ? <div class="card" id="nodes"><Table {...table} rows={rows.slice(0, mostUrgent)} /></div>
    : <List id="nodes" placeholder="Name, address or version" segments={SEGMENTS} {...table} rows={rows} />;
}
