// The dialog that renames a VM.

import { h } from "./dom.js";
import { send, name as escape } from "./api.js";
import { isOn } from "./data.js";
import { field, open, showWarnings } from "./dialog.js";
import { quiet } from "./list.js";

/**
 * @param {Kcore.VmSummary} vm
 * @param {string} path The route of the VM.
 */
export function renameVm(vm, path) {
  if (isOn(vm)) return open(`Rename ${vm.name}`, h("p", null, "Only a stopped VM can be renamed. Shut it down first."));
  return open(`Rename ${vm.name}`, [
    field("New name", "name", { required: true, maxlength: 63, value: vm.name, autofocus: true }),
    quiet("Firewall groups, forwarded ports, backup schedules and backups follow the VM."),
  ], "Rename", async ({ name }) => {
    if (name === vm.name) return undefined;

    /** @type {Kcore.VmReceipt} */
    const receipt = await send("POST", `${path}/rename`, { name });

    // A change of the page closes all dialogs, so the warnings appear after it.
    addEventListener("hashchange", () => showWarnings(receipt.vm.name, receipt.warnings), { once: true });
    return `#/vms/${escape(receipt.vm.name)}`;
  });
}
