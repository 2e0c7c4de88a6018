// The list of VMs, and their deletion.

import { h, age, percent, size, state } from "./dom.js";
import { each, get, send, name as escape } from "./api.js";
import { count, isOff, isOn, namesOf } from "./data.js";
import { open } from "./dialog.js";
import { stopVms } from "./dialogs.js";
import { labelLinks, labelTexts } from "./labels.js";
import { moveVms } from "./move.js";
import { ago, button, incomplete, link, read } from "./parts.js";
import { table } from "./table.js";

/** @import { Data } from "./data.js" */

/**
 * Shows what the guest has, and what it gets later, as `kctl describe vm` does.
 * @param {Kcore.VmSummary} vm
 * @param {(size: Kcore.VmSize) => string} text
 */
function afterRestart(vm, text) {
  const now = text(vm.untilRestart ?? vm), later = text(vm);
  return [now, now !== later && h("span", { class: "warn pending" }, ` (${later} after restart)`)];
}

/** @param {Kcore.VmSummary} vm */
export const processorsOf = vm => afterRestart(vm, ({ cpu }) => String(cpu));

/** @param {Kcore.VmSummary} vm */
export const memoryOf = vm => afterRestart(vm, ({ memoryBytes }) => size(memoryBytes));

/** @param {Kcore.VmSummary} vm */
const uptimeOf = vm => vm.startedAt && isOn(vm) ? age(vm.startedAt) : null;

/**
 * Asks before VMs are deleted, and names what is lost and what is kept.
 * @param {Data} data
 * @param {Kcore.VmSummary[]} vms
 * @param {boolean} leavesPage Whether the present page shows only this VM.
 */
export async function deleteVms(data, vms, leavesPage) {
  const fullName = namesOf(data.vms), [only] = vms.length === 1 ? vms : [], query = only ? `?vm=${escape(fullName(only))}` : "";

  /** @type {(error: Error) => unknown} A node that does not answer must not prevent the deletion of its VMs. */
  const unknown = error => ({ disks: [], snapshots: [], missing: [error.message] });

  /** @type {[Kcore.DiskReport, Kcore.SnapshotReport]} */
  const [disks, snapshots] = await Promise.all([get(`/v1/disks${query}`).catch(unknown), get(`/v1/snapshots${query}`).catch(unknown)]);
  const kept = disks.disks.filter(d => d.name !== "disk0" && vms.some(vm => vm.name === d.vm && vm.node === d.node));
  const lost = vms.map(vm => {
    const taken = snapshots.snapshots.filter(s => s.vm === vm.name && s.node === vm.node).length;
    const addresses = data.nics.filter(n => n.name === vm.name && n.node === vm.node && n.address).map(n => `the address ${n.address} on ${n.network}`);
    return `${vm.name}: ${[
      `the disk (${size(vm.diskBytes)}) with everything on it`, ...taken > 0 ? [count(taken, "snapshot")] : [], ...addresses,
      ...isOn(vm) ? ["what the running guest has not saved"] : [],
    ].join(", ")}`;
  });
  open(`Delete ${only?.name ?? `${vms.length} virtual machines`}?`, [
    h("p", null, "This will be lost:"), h("ul", null, lost.map(text => h("li", null, text))),
    kept.length > 0 && [
      h("p", null, "These data disks are kept, on the page \"Disks\":"),
      h("ul", null, kept.map(d => h("li", null, `${d.name} of ${d.vm} (${size(d.sizeBytes)})`))),
    ],
    incomplete([...new Set([...disks.missing, ...snapshots.missing])]),
  ], "Delete", async () => {
    await each(vms, (/** @type {Kcore.VmSummary} */ vm) => send("DELETE", `/v1/vms/${escape(fullName(vm))}?force=true`));
    return leavesPage && (kept.length > 0 ? "#/disks" : "#/vms");
  }, true);
}

/**
 * @param {Data} data
 * @param {Kcore.VmSummary[]} vms
 * @param {() => void} redraw
 */
export function vmTable(data, vms, redraw, id = "vms") {
  const fullName = namesOf(data.vms), busy = new Map(data.usage.nodes.flatMap(n => n.guests.map(g => [`${g.name}@${n.node}`, g.cpu])));

  /** @type {Kcore.BackupSummary[]} */
  const schedules = read("/v1/backups", redraw).value ?? [];
  const backups = schedules.flatMap(s => s.vms).filter(b => b.latest).sort((a, b) => Date.parse(a.latest ?? "") - Date.parse(b.latest ?? ""));
  const latest = new Map(backups.map(b => [b.vm, b.latest]));

  /** @param {Kcore.VmSummary} vm */
  const load = vm => {
    const cpu = busy.get(`${vm.name}@${vm.node}`);
    return cpu === undefined || !isOn(vm) ? -1 : Math.min(100, percent(cpu, (vm.untilRestart ?? vm).cpu));
  };
  return table(id, [
    {
      title: "Name", value: r => [r.name, r.description, ...labelTexts(r)].filter(Boolean).join(" "),
      cell: r => [
        link("vms", fullName(r)), (r.description || r.labels) && h("div", { class: "quiet notes", title: r.description }, labelLinks(r), r.description),
      ],
    },
    {
      title: "State", value: r => r.state, isGroup: true,
      cell: r => [state(r.state), r.reason && h("div", { class: "quiet reason", title: r.reason }, r.reason)],
    },
    {
      title: "Uptime", value: r => uptimeOf(r) ?? "", cell: uptimeOf, number: true,
      order: r => isOn(r) && r.startedAt ? Date.now() - Date.parse(r.startedAt) : 0,
    },
    { title: "Node", value: r => r.node, cell: r => link("nodes", r.node) },
    { title: "Address", value: r => r.address ?? "", cell: r => r.address },
    { title: "vCPUs", value: r => r.cpu, cell: processorsOf, number: true },
    { title: "Load", value: load, cell: r => load(r) < 0 ? null : `${load(r)} %`, number: true },
    { title: "Memory", value: r => r.memoryBytes, cell: memoryOf, number: true },
    { title: "Disk", value: r => r.diskBytes, cell: r => size(r.diskBytes), number: true },
    {
      title: "Protected", value: r => r.protected === undefined ? "no" : r.protected ? "yes" : "not now",
      cell: r => r.protected === undefined ? "no" : r.protected ? "yes" : h("span", { class: "warn" }, "not now"),
    },
    { title: "Last backup", value: r => latest.get(r.name) ?? "", cell: r => ago(latest.get(r.name)) },
  ], vms, redraw, "There are no virtual machines.", {
    key: fullName,
    actions: chosen => {
      const off = chosen.filter(isOff).map(fullName), on = chosen.filter(isOn).map(fullName), movable = chosen.filter(vm => isOn(vm) || isOff(vm));
      return [
        off.length > 0 && button("Start", () => each(off, (/** @type {string} */ name) => send("POST", `/v1/vms/${escape(name)}/start`))),
        on.length > 0 && button("Shut down", () => stopVms(on, "stop")),
        movable.length > 0 && data.nodes.length > 1 && button("Move", () => moveVms(data, movable)),
        button("Delete", () => deleteVms(data, chosen, false), { class: "button danger" }),
      ];
    },
  });
}
