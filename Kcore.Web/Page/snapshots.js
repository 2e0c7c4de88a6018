// The snapshots of a VM, for its page.

import { h, size } from "./dom.js";
import { long, send, name as escape } from "./api.js";
import { confirmLoss, field, open } from "./dialog.js";
import { card, list, quiet } from "./list.js";
import { ago, button, link, read } from "./parts.js";

/** @import { Data } from "./data.js" */

/**
 * Names the disks that have grown since a snapshot, because a roll back makes them small again.
 * @param {Kcore.SnapshotInfo} snapshot
 * @param {Kcore.VmDiskInfo[]} disks
 */
function shrinking(snapshot, disks) {
  const sizes = new Map((snapshot.disks ?? []).map(d => [d.name, d.sizeBytes ?? 0]));
  sizes.set("disk0", snapshot.diskBytes - [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0));
  return disks.flatMap(({ name = "disk0", sizeBytes }) => {
    const then = sizes.get(name) ?? sizeBytes;
    return then < sizeBytes ? [h("p", { class: "warn" }, `The disk ${name} shrinks from ${size(sizeBytes)} to ${size(then)}.`)] : [];
  });
}

/**
 * Names what a failover has left on the former node. The names of these kept disks contain the id of the VM.
 * @param {Data} data
 * @param {Kcore.VmSummary} vm
 * @param {() => void} redraw
 */
function leftBehind(data, vm, redraw) {
  /** @type {Kcore.DiskReport | undefined} */
  const report = read("/v1/disks", redraw, data.nodes.length).value;
  const kept = report?.disks.filter(d => !d.vm && d.name.split("-").some(part => `vm-${part}` === vm.id)) ?? [];
  return kept.length > 0 && h("p", null,
    "Earlier snapshots and disks of this VM are now ", h("a", { href: "#/disks" }, "detached disks"), ". You can attach them, but cannot roll back to them: ",
    kept.map((d, i) => [i > 0 && ", ", `${d.name} on node `, link("nodes", d.node)]));
}

/**
 * @param {Data} data
 * @param {Kcore.VmSummary} vm
 * @param {string} path The route of the VM.
 * @param {Kcore.VmDetail} more
 * @param {() => void} redraw
 */
export function snapshotsOf(data, vm, path, { snapshots, disks, copy }, redraw) {
  const take = () => open(`Snapshot of ${vm.name}`, field("Name", "name", { maxlength: 63, placeholder: "chosen from the time", autofocus: true }),
    "Take the snapshot", (form, report) => long(`${path}/snapshots`, { name: form.name || undefined }, report));

  /** @param {Kcore.SnapshotInfo} s */
  const rollBack = s => open(`Roll ${vm.name} back to ${s.name}?`, [
    h("p", null, `The disks return to their state of ${new Date(s.createdAt).toLocaleString()}. `,
      "The present state is kept as another snapshot. A running VM restarts."),
    shrinking(s, disks),
  ], "Roll back", (_, report) => long(`${path}/snapshots/${escape(s.name)}/rollback`, { force: true }, report));

  /** @param {Kcore.SnapshotInfo} s */
  const remove = s => confirmLoss(`Delete the snapshot ${s.name}?`, ["the state of the disks at that time. The VM stays as it is"], "Delete",
    async () => { await send("DELETE", `${path}/snapshots/${escape(s.name)}`); });
  return snapshots && card("snapshots", "Snapshots", button("Take a snapshot", take),
    list(["Name", "Taken", "Size"], snapshots.map(s => ({
      cells: [s.name, ago(s.createdAt), size(s.usedBytes)],
      actions: [
        button("Roll back", () => rollBack(s), { id: `back-${s.name}` }),
        button("Delete", () => remove(s), { id: `delete-${s.name}`, class: "button danger" }),
      ],
    })), "There are no snapshots. A snapshot keeps the disks as they are now, on the same node."),
    copy && (leftBehind(data, vm, redraw) || quiet("Snapshots are not replicated. After a failover, they stay on the former node as detached disks.")));
}
