// The dialog that restores a VM, or one of its disks, from one of its backups.

import { size } from "./dom.js";
import { get, long, name as escape } from "./api.js";
import { choice, field, only, open, warnOnPage } from "./dialog.js";
import { quiet } from "./list.js";

/** @param {Kcore.SingleBackup} backup */
const label = backup => `${new Date(backup.time).toLocaleString()}, ${size(backup.bytes)}${backup.damage ? ", damaged" : ""}`;

/**
 * A choice whose first entry leaves the value to the daemon.
 * @param {string} title
 * @param {string} name
 * @param {string} usual
 * @param {string[]} values
 */
const optional = (title, name, usual, values) => choice(title, name, [{ value: "", label: usual }, ...new Set(values)], "");

/**
 * @param {string} vm
 * @param {Record<string, string | undefined>} form
 * @param {string | undefined} latest The latest backup needs no name, so that a node with an older version can restore it.
 */
function requestOf(vm, form, latest) {
  const values = {
    vm,
    backup: form.backup !== latest && form.backup,
    as: form.as !== vm && form.as,
    targetNode: form.targetNode,
    network: form.network,
    limit: form.limit,
    stopped: form.after === "stopped",
    replace: form.how === "replace",
    force: form.how === "replace",
    otherMachine: form.otherMachine === "true",
    ownerIsOff: form.ownerIsOff === "true",
    disk: form.disk,
    attachTo: form.attachTo,
  };
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value));
}

/**
 * Asks what to restore, and restores it.
 * @param {string} schedule
 * @param {Kcore.VmBackups} summary
 */
export async function restore(schedule, { vm, state }) {
  const path = `/v1/backups/${escape(schedule)}`, isGone = state === "Deleted";
  let unlisted = "";
  /** @type {[Kcore.SingleBackup[], Kcore.NodeSummary[], Kcore.NetworkSummary[], Kcore.VmSummary[]]} */
  const [oldestFirst, nodes, networks, vms] = await Promise.all([
    get(`${path}/vms/${escape(vm)}`).catch((/** @type {Error} */ error) => { unlisted = error.message; return []; }),
    get("/v1/nodes"), get("/v1/networks"), get("/v1/vms"),
  ]);
  const backups = [...oldestFirst].reverse(), disks = [...new Set(backups.flatMap(b => b.disks))];
  const silent = vms.find(v => v.name === vm && v.state === "Unknown")?.node;
  const ways = [
    ...silent ? [{ value: "lost", label: "The VM itself, on another node" }] : [],
    { value: "new", label: isGone ? "The whole VM" : "A clone beside the VM" },
    ...isGone || silent ? [] : [{ value: "replace", label: "Replace the disks of the VM" }],
    ...vms.length > 0 && disks.length > 0 ? [{ value: "disk", label: "One disk, read-only, to fetch files" }] : [],
  ];
  const fields = [
    unlisted
      ? quiet(`Only the latest backup can be restored: ${unlisted}`)
      : choice("Backup", "backup", backups.map(b => ({ value: b.name, label: label(b) })), backups.find(b => !b.damage)?.name),
    choice("Restore", "how", ways, silent ? "lost" : "new"),
    only("how", "new",
      field("Name of the restored VM", "as", { required: true, maxlength: 63, value: isGone ? vm : `${vm}-restored`, autofocus: true }),
      quiet(
        isGone ? "With its old name, the VM returns with its addresses, if they are free." : `${vm} stays as it is. The clone gets addresses of its own.`)),
    silent && only("how", "lost",
      choice(`Node ${silent} does not answer`, "ownerIsOff",
        [{ value: "", label: "The host may still run" }, { value: "true", label: "The host is switched off" }], ""),
      quiet("Make sure that the host is off, because the VM would otherwise run twice. If the host returns, it keeps the old disks.")),
    only("how", "new lost",
      optional("Node", "targetNode", "The node with the backups", nodes.filter(n => n.status === "alive" && !n.drained && !n.witness).map(n => n.name)),
      optional("Network", "network", "As in the backup", networks.map(n => n.name))),
    only("how", "replace",
      quiet(`${vm} is shut down when the backup has arrived. Its present disks become a snapshot.`),
      choice("If the backup belongs to another machine that had this name", "otherMachine",
        [{ value: "", label: "Refuse it" }, { value: "true", label: "Use it nevertheless" }], "")),
    only("how", "new lost replace",
      choice("Afterwards", "after", [{ value: "", label: "Running, if it ran before" }, { value: "stopped", label: "Stopped" }], "")),
    only("how", "disk",
      choice("Disk", "disk", disks, disks[0]),
      choice("Attach it to", "attachTo", vms.map(v => v.name), vm),
      quiet("Detach the disk before the guest boots again, because its file systems have the UUIDs of the original.")),
    field("Limit for the transfer", "limit", { placeholder: "none, or for example 100M" }),
  ];

  /**
   * @param {Record<string, string | undefined>} form
   * @param {(text: string) => void} report
   */
  async function run(form, report) {
    const name = form.attachTo ?? form.as ?? vm, warnings = new Set(), page = `#/vms/${escape(name)}`;
    await long(`${path}/restore`, requestOf(vm, form, backups[0]?.name), report, warnings);
    warnOnPage(`Restore ${vm}`, page, `${name} was restored`, warnings);
    return page;
  }

  open(`Restore ${vm}`, fields, "Restore", run);
}
