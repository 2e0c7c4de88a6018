import { h, bar, state } from "./dom.js";
import { send, name as escape } from "./api.js";
import { button, details, head, link, read } from "./parts.js";
import { alive, choice, confirmLoss, field, only, open } from "./dialog.js";
import { list } from "./list.js";
import { publishedPorts, publishingNetworks } from "./reach.js";
import { table } from "./table.js";

export const nicTable = (data, rows, redraw, id = "nics") => table(id, [
  { title: "Name", value: r => r.name, cell: r => data.vms.some(v => v.name === r.name && v.node === r.node) ? link("vms", r.name) : r.name },
  { title: "Network", value: r => r.network, cell: r => link("networks", r.network) },
  { title: "Address", value: r => r.address ?? "", cell: r => [r.address, r.ipv6Address && h("div", { class: "quiet" }, r.ipv6Address)] },
  { title: "MAC", value: r => r.mac },
  { title: "Node", value: r => r.node, cell: r => link("nodes", r.node) },
  { title: "State", value: r => r.state, cell: r => [state(r.state), r.reason && h("div", { class: "quiet", title: r.reason }, r.reason)], text: true,
    isGroup: true },
], rows, redraw, "There are no NICs.");

/** The list of all networks. */
export const networks = (data, redraw) => [head("Networks", button("Create", () => createNetwork(data), { class: "button primary", id: "create" })), table("networks", [
  { title: "Name", value: r => r.name, cell: r => link("networks", r.name) },
  { title: "Type", value: r => r.type },
  { title: "Gateway", value: r => r.gatewayIp },
  { title: "Nodes", value: r => r.nodes, number: true },
  { title: "NICs", value: r => data.nics.filter(n => n.network === r.name).length, number: true },
  { title: "Conflict", value: r => r.conflict ?? "", cell: r => r.conflict && h("span", { class: "bad" }, r.conflict), text: true },
], data.networks, redraw, "There are no networks.")];

const createNetwork = data => open("Create a network", [
  field("Name", "name", { required: true, maxlength: 63, autofocus: true }),
  choice("Type", "type", [
    { value: "vxlan", label: "vxlan: guests on all nodes" }, { value: "nat", label: "nat: guests on one node, behind its address" },
    { value: "lan", label: "bridge on all nodes: guests in the LAN of the hosts" },
    { value: "bridge", label: "bridge on one node: guests in the LAN of one of its NICs" },
  ], "vxlan"),
  only("type", "vxlan nat bridge", field("Gateway address of the guests", "gateway", { required: true, placeholder: "10.250.0.1/24" })),
  only("type", "lan", h("p", { class: "quiet" }, "If a host has its own address on that NIC, the address moves to a bridge, one host at a time.")),
  only("type", "vxlan",
    choice("Encryption", "encryption", [{ value: "", label: "as set for the cluster" }, "wireguard", "none"], ""),
    choice("Other networks and nodes", "isolated", [{ value: "", label: "can reach the guests" }, { value: "true", label: "are blocked" }], ""),
    choice("Addresses of the guests", "ipv6", [{ value: "", label: "IPv4" }, { value: "true", label: "IPv4 and IPv6" }], "")),
  only("type", "nat bridge", choice("Node", "node", alive(data.nodes), data.status.node)),
  only("type", "lan bridge", field("NIC or bridge", "uplink", { placeholder: "that of the host's own address" })),
], "Create", async form => {
  await send("POST", "/v1/networks", form.type === "lan" ? {
    name: form.name, type: "bridge", allNodes: true, ...form.uplink ? { uplink: form.uplink } : {},
  } : {
    name: form.name, type: form.type, gatewayIp: form.gateway,
    ...form.type === "vxlan" ? { ...form.encryption ? { encryption: form.encryption } : {}, ...form.isolated ? { isolated: true } : {}, ...form.ipv6 ? { ipv6: true } : {} } : { targetNode: form.node },
    ...form.type === "bridge" && form.uplink ? { uplink: form.uplink } : {},
  });
  return `#/networks/${escape(form.name)}`;
});

/** Addresses that belong to a name before a guest with this name exists. */
function reservations(name, ips) {
  const reserved = ips.leases.filter(l => l.state === "reserved");
  return [
    list(["Address", "Reserved for"], reserved.map(l => ({
      cells: [l.address, l.nic], actions: button("Release", () => send("DELETE", `/v1/reservations/${escape(name)}/${escape(l.nic)}`),
        { id: `release-${l.nic}` }),
    }))),
    button("Reserve an address", () => open("Reserve an address", [
      field("Name of the virtual machine", "name", { required: true, maxlength: 63, autofocus: true }),
      field("Address", "ip", { placeholder: ips.next ? `the next free one, ${ips.next}` : "" }),
      h("p", { class: "quiet" }, "A new virtual machine with this name gets the address."),
    ], "Reserve", async form => { await send("POST", "/v1/reservations", { network: name, name: form.name, ...form.ip ? { ip: form.ip } : {} }); })),
  ];
}

/** The page of one network. */
export function network(data, name, redraw) {
  const more = read(`/v1/networks/${escape(name)}`, redraw), ips = read(`/v1/ips?network=${escape(name)}&local=true`, redraw).value, n = more.value;
  if (!n) return [head(name), h("p", null, more.error?.message ?? "Loading …")];
  const users = data.nics.filter(nic => nic.network === name), released = ips ? ips.size - ips.used - ips.free - ips.parked.length : 0;
  const spec = publishingNetworks(redraw).find(s => s.name === name && (s.type === "vxlan" || s.spec.targetNode === n.nodes[0]?.node));
  return [
    head(name, name !== "default" && button("Delete", () => users.length
      ? open(`${name} is in use`, [h("p", null, "These guests are connected with the network. Delete or detach them first:"), h("ul", null, users.map(u => h("li", null, `${u.name} on ${u.node}`)))])
      : confirmLoss(`Delete the network ${name}?`, ["the network on all its nodes"], "Delete",
        async () => { await send("DELETE", `/v1/networks/${escape(name)}`); return "#/networks"; }), { class: "button danger" })),
    h("section", { class: "card" }, details([
      ["Type", n.type], ["Subnet", n.networkCidr], ["Gateway", n.type === "routed" ? null : n.gatewayIp], ["IPv6 prefix", n.ipv6Cidr], ["Encryption", n.encryption],
      ["Nodes", n.nodes.toSorted((a, b) => a.node.localeCompare(b.node, undefined, { numeric: true })).map(node => h("div", null, link("nodes", node.node),
        " ", state(node.state), node.reason && ` ${node.reason}`, node.warning && h("span", { class: "warn" }, ` ${node.warning}`)))],
      ["Conflicts", n.conflicts?.map(c => h("div", { class: "bad" }, c))],
    ])),
    spec && publishedPorts(data, spec),
    ips && n.type !== "routed" && h("section", { class: "card" }, h("h2", null, "Addresses"), h("div", { class: "head" },
      h("span", null, `${ips.used} of ${ips.size} in use, ${ips.free} free${released > 0 ? `, ${released} of deleted guests` : ""}`),
      released > ips.resting && button("Make them available", () => send("POST", `/v1/networks/${escape(name)}/reclaim`))), subnet(ips), n.type === "vxlan" && reservations(name, ips)),
    h("h2", null, "NICs"), nicTable(data, users, redraw, `nics-${name}`),
  ];
}

const kinds = { held: "in use", reserved: "reserved", released: "of a deleted guest", blocked: "not for guests", free: "free" };

/** Draws each address of a small subnet as a square, and the share of a larger one as a bar. */
function subnet(ips) {
  const [base, prefix] = ips.subnet.split("/"), number = a => a.trim().split(".").reduce((sum, part) => sum * 256 + Number(part), 0);
  if (Number(prefix) < 22) return bar(ips.used, ips.size, "Addresses in use");
  const first = number(base), size = 2 ** (32 - prefix), range = ips.dhcpRange?.split(" - ").map(number);
  const taken = new Map([...ips.leases, ...ips.parked].map(l => [number(l.address), l]));
  const blocked = ips.reserved.map(r => [number(r.first), number(r.last), r.reason]);

  // Addresses are assigned in ascending order, but the lowest one comes last. Those before the next one had a guest.
  const order = address => (address - first + size - 2) % size, next = ips.next ? order(number(ips.next)) : size;
  const look = address => {
    const lease = taken.get(address), other = blocked.find(([from, to]) => address >= from && address <= to);
    return lease ? [["held", "used"].includes(lease.state) ? "held" : "reserved", `${lease.address} ${lease.nic ?? `for new guests of ${lease.node}`}`]
      : other ? ["blocked", other[2]]
        : address === first || address === first + size - 1 || range && (address < range[0] || address > range[1]) ? ["blocked", kinds.blocked]
          : !range && order(address) < next ? ["released", kinds.released] : ["free"];
  };
  const squares = Array.from({ length: size }, (_, i) => look(first + i)), shown = new Set(squares.map(([kind]) => kind));
  return [
    h("div", { class: "grid", role: "img", "aria-label": `${ips.used} of ${ips.size} addresses are in use` }, squares.map(([kind, title]) => h("i", { class: kind, title }))),
    h("ul", { class: "legend" }, Object.entries(kinds).filter(([kind]) => shown.has(kind)).map(([kind, text]) => h("li", null, h("i", { class: kind }), text))),
  ];
}
