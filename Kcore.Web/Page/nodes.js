// The list of nodes, the page of a node, and its drain.

import { h, bar, percent, size, state } from "./dom.js";
import { send, name as escape } from "./api.js";
import { count } from "./data.js";
import { loadOf } from "./chart.js";
import { choice, open, showWarnings } from "./dialog.js";
import { removeNode } from "./dialogs.js";
import { eventsOfNode, recentEvents } from "./events.js";
import { vmLinks } from "./findings.js";
import { nicTable } from "./networks.js";
import { button, details, head, link, read } from "./parts.js";
import { table } from "./table.js";
import { problemOf, tasksOf } from "./tasks.js";
import { vmTable } from "./vms.js";
import { freeOf } from "./room.js";

/** @import { Data } from "./data.js" */

/** @param {Kcore.NodeSummary} node */
const stateOf = node => [state(node.status), node.witness && ", witness", node.drained && h("span", { class: "warn" }, ", in maintenance mode")];

/**
 * Tells a cluster of two servers what a witness would give it.
 * @param {Data} data
 */
export function witnessAdvice(data) {
  const members = data.nodes.filter(n => n.status !== "left");
  return members.length === 2 && members.every(n => n.status === "alive" && !n.witness) && h("p", { class: "quiet" },
    "With a witness, VMs could have high availability and either host could fail. It is a small third host that only votes: ",
    h("code", null, "kctl node install --ssh root@HOST --witness"));
}

/** @param {Kcore.NodeUsage | undefined} usage */
const givenTo = usage => usage?.vmMemoryBytes === undefined ? null : size(usage.vmMemoryBytes);

/**
 * @param {Data} data
 * @param {() => void} redraw
 */
export function nodeTable(data, redraw) {
  const usage = new Map(data.usage.nodes.map(n => [n.node, n]));
  const counts = new Map();
  for (const vm of data.vms) counts.set(vm.node, (counts.get(vm.node) ?? 0) + 1);
  const rows = data.nodes.map(n => ({ ...n, usage: usage.get(n.name) }));
  return table("nodes", [
    { title: "Name", value: r => r.name, cell: r => link("nodes", r.name) },
    { title: "State", value: r => r.status, cell: stateOf, isGroup: true },
    { title: "Address", value: r => r.address },
    {
      title: "CPUs", value: r => r.usage ? r.usage.cpu / r.usage.processors : -1,
      cell: ({ usage: u }) => u && [`${percent(u.cpu, u.processors)} % of ${u.processors}`, bar(u.cpu, u.processors, "CPU in use")],
    },
    {
      title: "Memory", value: r => r.usage ? r.usage.memoryBytes - r.usage.usedMemoryBytes : -1,
      cell: ({ usage: u }) => u && [freeOf(u.usedMemoryBytes, u.memoryBytes), bar(u.usedMemoryBytes, u.memoryBytes, "Memory in use")],
    },
    { title: "Given to VMs", value: r => r.usage?.vmMemoryBytes ?? -1, cell: r => givenTo(r.usage), number: true },
    {
      title: "Disk", value: r => r.usage ? r.usage.diskBytes - r.usage.usedDiskBytes : -1,
      cell: ({ usage: u }) => u && [freeOf(u.usedDiskBytes, u.diskBytes), bar(u.usedDiskBytes, u.diskBytes, "Disk in use")],
    },
    { title: "VMs", value: r => counts.get(r.name) ?? 0, number: true },
    { title: "Version", value: r => r.version },
  ], rows, redraw, "There are no nodes.");
}

/**
 * The daemon answers at once, and moves the VMs in a task.
 * @param {string} name
 * @param {Kcore.DrainRequest} request
 */
async function sendDrain(name, request) {
  showWarnings(name, (await send("POST", `/v1/node/drain?targetNode=${escape(name)}`, request)).warnings);
}

/**
 * @param {Data} data
 * @param {string} name
 * @param {boolean} undo
 */
function drain(data, name, undo) {
  const vms = data.vms.filter(vm => undo ? vm.drainedFrom === name && vm.node !== name : vm.node === name);
  const ways = undo ? [`return to ${name}`, "stay where they are"] : ["move to other nodes, and continue meanwhile", "stay on the node"];
  open(undo ? `End the maintenance mode of ${name}` : `Drain ${name}`, [
    h("p", null, undo ? "The node accepts new guests again." : "A drain puts the node into maintenance mode. It then accepts no new guests."),
    vms.length > 0 && [
      choice(`Virtual machines (${vms.length})`, "move", [{ value: "true", label: ways[0] }, { value: "", label: ways[1] }], "true"),
      h("p", { class: "quiet" }, "The moves continue if you close this page."),
    ],
  ], undo ? "End maintenance mode" : "Drain", form => sendDrain(name, { undo, move: Boolean(form.move) }));
}

/**
 * Says whether a drained node can be switched off.
 * @param {string} name
 * @param {Kcore.VmSummary[]} vms The VMs on the node.
 * @param {Kcore.TaskInfo[]} tasks
 */
function leftovers(name, vms, tasks) {
  if (vms.length === 0) return h("section", { class: "card good", id: "drained" }, "The node is in maintenance mode, and has no VMs.");
  const last = tasks.filter(t => t.kind === "drain" && t.node === name).sort((a, b) => Date.parse(a.startedAt) - Date.parse(b.startedAt)).at(-1);
  return h("section", { class: "card problems warn", id: "drained" },
    h("div", { class: "head" }, h("h2", null, `${count(vms.length, "VM")} ${vms.length === 1 ? "is" : "are"} still on this node`),
      last?.state !== "running" && button(vms.length === 1 ? "Move it" : "Move them", () => sendDrain(name, { undo: false, move: true }))),
    h("p", null, vmLinks(vms)), problemOf(last?.problem));
}

/**
 * The page of one node.
 * @param {Data} data
 * @param {string} name
 * @param {() => void} redraw
 */
export function node(data, name, redraw) {
  const found = data.nodes.find(n => n.name === name);
  if (!found) return [head(name), h("p", null, "There is no such node.")];

  /** @type {Kcore.NodeDetail | undefined} */
  const more = read(`/v1/nodes/${escape(name)}`, redraw).value;
  const usage = data.usage.nodes.find(n => n.node === name), own = data.vms.filter(vm => vm.node === name), isAlive = found.status === "alive";
  return [
    head(name,
      isAlive && (found.drained || !found.witness) && button(found.drained ? "End maintenance mode" : "Drain", () => drain(data, name, found.drained)),
      name !== data.status.node && button("Remove", () => removeNode(data, found), { class: "button danger" })),
    found.witness && h("p", { class: "quiet" }, "This node is a witness. It only votes, and takes no VMs, replicas or NICs."),
    found.drained && leftovers(name, own, tasksOf(data, redraw)?.tasks ?? []),
    h("div", { class: "columns" },
      h("section", { class: "card", id: "facts" }, details([
        ["State", stateOf(found)], ["Address", found.address], ["Role", found.role], ["Version", found.version], ["Path to this node", more?.path?.state],
        ["CPUs", usage?.processors],
        ["Memory", usage && [freeOf(usage.usedMemoryBytes, usage.memoryBytes), givenTo(usage) && `, ${givenTo(usage)} given to VMs`]],
        ["Disk", usage && freeOf(usage.usedDiskBytes, usage.diskBytes)],
        ["Warnings", more?.warnings?.map(text => h("div", { class: "warn" }, text))],
      ])),
      isAlive && usage && loadOf({ node: name }, { cpu: usage.processors, memoryBytes: usage.memoryBytes }, redraw)),
    h("h2", null, "Virtual machines"), vmTable(data, own, redraw, `vms-${name}`),
    h("h2", null, "NICs"), nicTable(data, data.nics.filter(n => n.node === name), redraw, `nics-${name}`),
    isAlive && recentEvents(data, eventsOfNode(name, redraw)),
  ];
}
