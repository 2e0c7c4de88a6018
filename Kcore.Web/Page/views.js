import { h, bar, size, percent } from "./dom.js";
import { name as escape } from "./api.js";
import { button, head } from "./parts.js";
import { map } from "./map.js";
import { terminal } from "./terminal.js";
import { screen } from "./screen.js";
import { createVm } from "./create.js";
import { addNode } from "./dialogs.js";
import { disks } from "./disks.js";
import { events, recentEvents } from "./events.js";
import { problems } from "./findings.js";
import { images } from "./images.js";
import { network, networks, nicTable } from "./networks.js";
import { node, nodeTable, witnessAdvice } from "./nodes.js";
import { tasks } from "./tasks.js";
import { vm } from "./vm.js";
import { vmTable } from "./vms.js";
import { backups } from "./backups.js";
import { group, groups } from "./groups.js";

/** Counts the VMs that do not run as wanted. Each number leads to their list. */
const troubled = vms => ["Failed", "Paused", "Unknown"].map(state => [state, vms.filter(v => v.state === state).length])
  .map(([state, number]) => number > 0 && [", ", h("a", { class: "bad", href: `#/vms?vms=${state}` }, `${number} ${state.toLowerCase()}`)]);

function overview(data, _, { redraw }) {
  const witnesses = new Set(data.nodes.filter(n => n.witness).map(n => n.name));
  const nodes = data.usage.nodes.filter(n => !witnesses.has(n.node)), sum = member => nodes.reduce((total, n) => total + n[member], 0);
  const running = data.vms.filter(v => v.state === "Running").length, alive = data.nodes.filter(n => n.status === "alive").length,
    drained = data.nodes.filter(n => n.drained).length;
  const card = (title, value, more) => h("section", { class: "card" }, title, h("b", null, value), more);
  const used = (title, text, part, whole, show) => nodes.length === 0 ? card(title, "…")
    : card(title, text, [`of ${show(sum(whole))}`, bar(sum(part), sum(whole), `${title} in use`)]);
  return [
    h("h1", null, "Overview"),
    problems(data),
    h("div", { class: "cards" },
      card("Nodes", `${alive} of ${data.nodes.length}`,
        [h("span", { class: alive === data.nodes.length ? "good" : "bad" }, "alive"),
          drained > 0 && h("span", { class: "warn" }, `, ${drained} in maintenance mode`)]),
      card("Virtual machines", `${running} of ${data.vms.length}`, ["running", troubled(data.vms)]),
      used("CPU", `${percent(sum("cpu"), sum("processors"))} %`, "cpu", "processors", String),
      used("Memory", size(sum("usedMemoryBytes")), "usedMemoryBytes", "memoryBytes", size),
      used("Disk", size(sum("usedDiskBytes")), "usedDiskBytes", "diskBytes", size)),
    h("div", { class: "columns" },
      map(data.nodes, data.usage, data.vms, data.nics, data.networks),
      recentEvents(data, data.events)),
    h("h2", null, "Nodes"),
    nodeTable(data, redraw),
    witnessAdvice(data),
  ];
}

export const views = {
  overview: { title: "Overview", draw: overview },
  vms: {
    title: "Virtual machines",
    draw: (data, name, tools) => name ? vm(data, name, tools.redraw)
      : [head("Virtual machines", button("Create", () => createVm(data), { class: "button primary", id: "create" })), vmTable(data, data.vms, tools.redraw)],
  },
  images: { title: "Images", draw: (data, _, { redraw }) => images(data, redraw) },
  disks: { title: "Disks", draw: (data, _, { redraw }) => disks(data, redraw) },
  backups: { title: "Backups", draw: (data, _, { redraw }) => backups(data, redraw) },
  networks: {
    title: "Networks",
    draw: (data, name, { redraw }) => name ? network(data, name, redraw) : networks(data, redraw),
  },
  groups: { title: "Firewall", draw: (data, name, { redraw }) => name ? group(data, name, redraw) : groups(data, redraw) },
  nics: { title: "NICs", draw: (data, _, { redraw }) => [head("NICs"), nicTable(data, data.nics, redraw)] },
  nodes: { title: "Nodes", draw: (data, name, tools) => name ? node(data, name, tools.redraw)
    : [head("Nodes", button("Add a node", addNode, { class: "button primary" })), nodeTable(data, tools.redraw)] },
  tasks: { title: "Tasks", draw: (data, _, { redraw }) => tasks(data, redraw) },
  events: { title: "Events", draw: (data, _, { redraw }) => events(data, redraw) },
  screen: {
    isLive: true,
    draw: (_, name) => {
      const shown = screen(name);
      return {
        element: [
          head(`VNC console of ${name}`, button("Ctrl+Alt+Del", shown.reset), button("Full screen", shown.fill),
            h("a", { class: "button", href: `#/vms/${escape(name)}` }, "Close")), shown.element,
          h("p", { class: "quiet" }, "The system in the VM sets the layout of the keyboard."),
        ], close: shown.close,
      };
    },
  },
  console: {
    isLive: true,
    draw: (_, name) => {
      const console = terminal(name);
      return {
        element: [
          head(`Console of ${name}`, button("Fill the window", console.fill), h("a", { class: "button", href: `#/vms/${escape(name)}` }, "Close")), console.element,
          h("p", { class: "quiet" }, "Copy with Ctrl+Shift+C, paste with Ctrl+V. Shift+Tab leaves the console. \"Fill the window\" types a command that tells the guest the new size, so use it at a shell prompt."),
        ], close: console.close,
      };
    },
  },
};
