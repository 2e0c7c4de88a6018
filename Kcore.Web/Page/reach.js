// Who can connect to a guest: its groups and its published ports.

import { h } from "./dom.js";
import { send, name as escape } from "./api.js";
import { guestNames, matches, words } from "./data.js";
import { choice, field, hint, open } from "./dialog.js";
import { card, list } from "./list.js";
import { button, link, read } from "./parts.js";

/** @import { Data } from "./data.js" */
/** @typedef {{ name: string, type: string, spec: Kcore.CreateNetworkRequest }} NetworkSpec */

/**
 * Marks a name that matches no guest. The daemon accepts such a name, because the guest can be created later.
 * @param {string[]} guests
 * @param {string} name
 */
export const marked = (guests, name) => [name, !guests.some(guest => matches(name, guest)) && h("span", { class: "warn" }, " matches no guest")];

/**
 * Warns in a dialog while the user types such names.
 * @param {string[]} guests
 * @param {string} name The name of the field.
 */
export const unmatched = (guests, name) => hint(form => {
  const unknown = words(form[name]).filter(word => !guests.some(guest => matches(word, guest)));
  return unknown.length > 0 && `No guest matches ${unknown.join(", ")}.`;
});

/**
 * The guests that have no group after a member is removed, or no group that limits connections to them.
 * @param {Data} data
 * @param {Kcore.GroupSummary[]} groups
 * @param {string} name The group.
 * @param {string} member
 */
export function exposedBy(data, groups, name, member) {
  const limits = groups.some(g => g.name === name && g.spec.allow);
  const rest = groups.filter(g => !limits || g.spec.allow).flatMap(g => (g.spec.members ?? []).filter(m => g.name !== name || m !== member));
  return guestNames(data).filter(guest => matches(member, guest) && !rest.some(m => matches(m, guest)));
}

/**
 * The networks that can publish ports. Several nodes can have a nat network with the same name.
 * @param {() => void} redraw
 */
export function publishingNetworks(redraw) {
  /** @type {NetworkSpec[]} */
  const specs = read("/v1/networks?specs=true", redraw).value ?? [];
  return specs.filter(s => s.name !== "default" && (s.type === "nat" || (s.type === "vxlan" && !s.spec.isolated)));
}

/** @type {(network: NetworkSpec, change: Kcore.ChangeNetworkRequest) => Promise<unknown>} */
const setPorts = ({ name, spec }, change) =>
  send("POST", `/v1/networks/${escape(name)}${spec.targetNode ? `?targetNode=${escape(spec.targetNode)}` : ""}`, change);

/** @type {(label: string, name: string) => unknown} */
const port = (label, name) => field(label, name, { type: "number", min: 1, max: 65535, required: true });

/**
 * A vxlan network publishes a port on all its nodes, or on one of them.
 * @param {Data} data
 * @param {NetworkSpec} network
 * @param {string} [guest]
 */
function publish(data, network, guest) {
  const isShared = network.type === "vxlan", guests = data.nics.filter(n => n.network === network.name).map(n => n.name);
  open("Forward a port", [
    isShared && choice("Node", "node", [{ value: "", label: "all nodes" }, ...data.nodes.filter(n => !n.witness).map(n => n.name)], ""),
    h("div", { class: "pair" },
      port(`Port of ${isShared ? "the node" : network.spec.targetNode}`, "port"), choice("Protocol", "protocol", ["tcp", "udp"], "tcp")),
    h("div", { class: "pair" }, field("Guest", "nic", { required: true, list: "guests", value: guest }), port("Port of the guest", "to")),
    h("datalist", { id: "guests" }, guests.map(name => h("option", { value: name }))),
    unmatched(guests, "nic"),
  ], "Forward", form => setPorts(network, {
    publish: [`${form.node ? `${form.node}:` : ""}${form.port}:${form.nic}:${form.to}${form.protocol === "udp" ? "/udp" : ""}`],
  }));
}

/**
 * A port can lead to a floating address. The name of a guest has no dots.
 * @param {string} target
 */
const isAddress = target => target.includes(".");

/** @param {NetworkSpec} network */
const portsOf = network => (network.spec.publish ?? []).map(rule => {
  const [to, guest = "", from, node] = rule.split(":").reverse();
  const actions = button("Stop forwarding", () => setPorts(network, { unpublish: [rule] }), { id: `unpublish-${network.name}-${rule}` });
  return { to, guest, from, node: node ?? (network.type === "vxlan" ? "all nodes" : network.spec.targetNode), actions };
});

/**
 * The published ports, for the page of a network.
 * @param {Data} data
 * @param {NetworkSpec} network
 */
export function publishedPorts(data, network) {
  const guests = data.nics.filter(n => n.network === network.name).map(n => n.name);
  return card("ports", "Forwarded ports", button("Forward a port", () => publish(data, network)), list(
    ["Port", "Node", "Guest", "Port of the guest"],
    portsOf(network).map(p => ({ cells: [p.from, p.node, isAddress(p.guest) ? p.guest : marked(guests, p.guest), p.to], actions: p.actions })),
    `Other computers cannot reach the guests${network.type === "vxlan" ? " without a route" : ""}, until you forward a port.`));
}

/**
 * The groups and the published ports of a VM, for its page.
 * @param {Data} data
 * @param {Kcore.VmSummary} vm
 * @param {() => void} redraw
 */
export function reachOf(data, vm, redraw) {
  /** @type {Kcore.GroupSummary[] | undefined} */
  const all = read("/v1/groups", redraw).value;
  const groups = all?.filter(g => g.spec.members?.some(member => matches(member, vm.name))) ?? [];
  const own = new Set(data.nics.filter(n => n.name === vm.name && n.node === vm.node).map(n => n.network));
  const networks = publishingNetworks(redraw).filter(n => own.has(n.name) && (n.type === "vxlan" || n.spec.targetNode === vm.node)), [first] = networks;
  return card("reach", "Who can reach it", first && button("Forward a port", () => publish(data, first, vm.name)),
    list(["Through", "Who may connect"], [
      ...groups.map(g => ({ cells: [["group ", link("groups", g.name)], g.spec.allow ? g.spec.allow.join(", ") || "nobody" : "not limited"] })),
      ...networks.flatMap(portsOf).filter(p => p.guest === vm.name)
        .map(p => ({ cells: [`port ${p.from} of ${p.node}`, `everybody, to port ${p.to}`], actions: p.actions })),
    ]),
    all && !groups.some(g => g.spec.allow) && h(
      "p", null, "No firewall group limits connections to this VM, so everybody who reaches its networks may connect."));
}
