// The dialog that copies a VM.

import { long, name as escape } from "./api.js";
import { choice, field, open, warnOnPage } from "./dialog.js";
import { quiet } from "./list.js";
import { nodesWithRoom } from "./room.js";

/**
 * @param {import("./data.js").Data} data
 * @param {Kcore.VmSummary} vm
 * @param {string} path The route of the VM.
 * @param {Kcore.SnapshotInfo[]} snapshots
 */
export const copyVm = (data, vm, path, snapshots) => open(`Clone ${vm.name}`, [
  field("Name of the clone", "name", { required: true, maxlength: 63, value: `${vm.name}-copy`, autofocus: true }),
  snapshots.length > 0 && choice("Disks", "snapshot",
    [{ value: "", label: "as they are now" }, ...snapshots.map(s => ({ value: s.name, label: `as in the snapshot ${s.name}` }))], ""),
  choice("Node", "targetNode", nodesWithRoom(data), vm.node),
  choice("Afterwards", "stopped", [{ value: "", label: "start the clone" }, { value: "true", label: "leave it off" }], ""),
  quiet("The clone gets the disks and settings of the VM, and a host name and addresses of its own. It is not protected."),
], "Clone", async ({ name = "", snapshot, targetNode, stopped }, report) => {
  const warnings = new Set(), page = `#/vms/${escape(name)}`;
  await long(`${path}/copy`, { name, snapshot: snapshot || undefined, targetNode, stopped: stopped ? true : undefined }, report, warnings);
  warnOnPage(`Clone ${vm.name}`, page, `${name} was created`, warnings);
  return page;
});
