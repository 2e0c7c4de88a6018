import { svg, h, phone, tone } from "./dom.js";

const HEIGHT = 340, BOX_WIDTH = 160, ROW = 17, ROWS_MAX = 5, RING_MAX = 12, DOTS_MAX = 20, NETWORKS_MAX = 12;

const colour = node => node.status === "alive" && !node.drained ? "var(--good)" : ["alive", "suspect"].includes(node.status) ? "var(--warn)" : "var(--bad)";

/** Colours of networks. The first ones differ most. Green, yellow and red are the colours of states. */
const PALETTE = ["#2f7bf5", "#e055c8", "#12b5b0", "#8a5a2b", "#6a35d9", "#8ec5ff", "#f7b0d8", "#0b5563", "#c9a98a", "#b79cff", "#24409a", "#8c1d6b"];

/** The colour class of a guest: red if it does not run as wanted, and grey if it is off. */
const toneOf = guest => guest.state && guest.state !== "Running" ? tone(guest.state) : null;

/**
 * Draws nodes, the state of the paths between them, and their guests in the colours of their networks. A few nodes are boxes that name their guests.
 * More nodes are circles on a ring or in a grid, with the faulty paths only.
 */
export function map(nodes, usage, vms, nics, networks) {
  // On a phone, the picture has fewer units, so that its text has the same size.
  const width = phone.matches ? 350 : 620;
  const isRing = nodes.length <= RING_MAX, isBoxes = nodes.length <= (phone.matches ? 4 : 6);
  const colours = new Map([...new Set(networks.map(n => n.name))].map((name, i) => [name, PALETTE[i % PALETTE.length]]));
  const guests = guestsOf(nodes, vms, nics);
  const faults = new Map(usage.nodes.flatMap(n => (n.paths ?? []).map(p => [`${n.node} ${p.to}`, p.state])));
  const places = new Map(nodes.map((node, i) => [node.name, isRing ? onRing(i, nodes.length, width, isBoxes) : onGrid(i, nodes.length, width)]));
  const lines = isBoxes
    ? nodes.flatMap((a, i) => nodes.slice(i + 1).map(b => [a, b]))
    : [...faults.keys()].map(key => key.split(" ").map(name => nodes.find(n => n.name === name))).filter(pair => pair.every(Boolean));
  return h("section", { class: "card" },
    h("h2", null, "Map"),
    svg("svg", { viewBox: `0 0 ${width} ${HEIGHT}`, role: "group", "aria-label": `${nodes.length} nodes, ${faults.size} faulty paths` },
      lines.map(([a, b]) => {
        const [from, to] = [places.get(a.name), places.get(b.name)];
        const fault = a.status !== "alive" || b.status !== "alive" ? "broken" : faults.get(`${a.name} ${b.name}`) ?? faults.get(`${b.name} ${a.name}`);
        return svg("line", {
          x1: from.x, y1: from.y, x2: to.x, y2: to.y, "stroke-width": fault ? 3 : 1.5, class: "path", "data-path": `${a.name} ${b.name}`, "data-state": fault ?? "works",
          stroke: fault === "broken" ? "var(--bad)" : fault ? "var(--warn)" : "var(--good)",
        }, svg("title", null, `${a.name} – ${b.name}: ${fault === "broken" ? "no packets pass" : fault ? "only small packets pass" : "works"}`));
      }),
      nodes.map(node => (isBoxes ? box : circle)(node, guests.get(node.name), places.get(node.name), colours))),
    h("ul", { class: "legend" }, networks.slice(0, NETWORKS_MAX).map(n => {
      const sample = h("i");
      sample.style.background = colours.get(n.name);
      return h("li", null, sample, h("a", { href: `#/networks/${encodeURIComponent(n.name)}` }, n.name));
    }), networks.length > NETWORKS_MAX && h("li", null, `and ${networks.length - NETWORKS_MAX} more`)),
    h("p", { class: "quiet" }, `Dots show the network of a running guest. Lines are ${isBoxes ? "paths between nodes: green works," : "faulty paths between nodes:"} yellow passes only small packets, red passes nothing.`));
}

/** @returns For each node, its guests by name with their networks. A VM without NICs is a guest too. Failed VMs come first. */
function guestsOf(nodes, vms, nics) {
  const guests = new Map(nodes.map(n => [n.name, new Map()]));
  for (const vm of vms) guests.get(vm.node)?.set(vm.name, { name: vm.name, isVm: true, state: vm.state, networks: [] });
  for (const nic of nics) {
    const ofNode = guests.get(nic.node);
    const guest = ofNode?.get(nic.name) ?? { name: nic.name, networks: [] };
    guest.networks.push(nic.network);
    ofNode?.set(nic.name, guest);
  }
  return new Map([...guests].map(([node, ofNode]) => [node, [...ofNode.values()].sort((a, b) => (toneOf(b) === "bad") - (toneOf(a) === "bad"))]));
}

const short = (text, length) => text.length > length ? `${text.slice(0, length - 1)}…` : text;

const nodePage = node => `#/nodes/${encodeURIComponent(node.name)}`;

const dot = (x, y, guest, colours) =>
  svg("circle", { cx: x, cy: y, r: 4, fill: toneOf(guest) ? `var(--${toneOf(guest)})` : colours.get(guest.networks[0]) ?? "var(--quiet)" });

/** Draws a node as a box with the names of its first guests. */
function box(node, guests, { x, y }, colours) {
  const rows = guests.length > ROWS_MAX ? guests.slice(0, ROWS_MAX - 1) : guests;
  const height = 28 + ROW * Math.min(guests.length, ROWS_MAX), left = x - BOX_WIDTH / 2, top = y - height / 2;
  const row = i => top + 36 + ROW * i;
  return svg("g", null,
    svg("rect", { x: left, y: top, width: BOX_WIDTH, height, rx: 8, fill: "var(--card)", stroke: colour(node), "stroke-width": 2 }),
    svg("a", { href: nodePage(node) }, svg("title", null, `${node.name}: ${node.status}`),
      svg("text", { x: left + 10, y: top + 18, class: "node" },
        node.drained || node.witness ? `${short(node.name, 9)}: ${node.drained ? "drained" : "witness"}` : short(node.name, 18))),
    rows.map((guest, i) => svg("a", { href: guest.isVm ? `#/vms/${encodeURIComponent(guest.name)}` : "#/nics" },
      svg("title", null, `${guest.name}: ${guest.networks.join(", ") || "no network"}`),
      dot(left + 14, row(i) - 4, guest, colours),
      svg("text", { x: left + 24, y: row(i), class: toneOf(guest), "data-guest": guest.name },
        toneOf(guest) ? `${short(guest.name, 18 - guest.state.length)}: ${guest.state.toLowerCase()}` : short(guest.name, 19)))),
    rows.length < guests.length && svg("text", { x: left + 24, y: row(rows.length) }, `and ${guests.length - rows.length} more`));
}

/** Draws a node as a circle with the number of its guests, and a dot around it for each of the first guests. */
function circle(node, guests, { x, y, r }, colours) {
  const shown = guests.slice(0, DOTS_MAX);
  return svg("a", { href: nodePage(node) },
    svg("title", null, `${node.name}: ${node.status}, ${guests.length} guests`),
    svg("circle", { cx: x, cy: y, r, fill: "var(--card)", stroke: colour(node), "stroke-width": r > 12 ? 3 : 2 }),
    r > 12 && svg("text", { x, y: y + 4, "text-anchor": "middle" }, String(guests.length)),
    r > 12 && svg("text", { x, y: y + r + 25, "text-anchor": "middle" }, short(node.name, 11)),
    r > 12 && shown.map((guest, i) => {
      const angle = 2 * Math.PI * i / shown.length - Math.PI / 2;
      return dot(x + (r + 8) * Math.cos(angle), y + (r + 8) * Math.sin(angle), guest, colours);
    }));
}

function onRing(index, count, width, isBoxes) {
  const angle = 2 * Math.PI * index / count - Math.PI / 2;
  const r = count > 12 ? 14 : 20;
  const reachX = count === 1 ? 0 : (width - (isBoxes ? BOX_WIDTH + 4 : 2 * r + 50)) / 2;
  const reachY = count === 1 ? 0 : (HEIGHT - (isBoxes ? 28 + ROW * ROWS_MAX : 2 * r + 58)) / 2;
  // Three nodes use the whole picture.
  const [across, down] = count === 3 && index > 0 ? [Math.sign(Math.cos(angle)), 1] : [Math.cos(angle), Math.sin(angle)];
  return { x: width / 2 + reachX * across, y: HEIGHT / 2 + reachY * down, r };
}

function onGrid(index, count, width) {
  const columns = Math.ceil(Math.sqrt(count * width / HEIGHT)), cell = width / columns;
  return { x: (index % columns + .5) * cell, y: (Math.floor(index / columns) + .5) * cell, r: cell >= 68 ? 16 : Math.min(12, Math.max(2, cell * .36)) };
}
