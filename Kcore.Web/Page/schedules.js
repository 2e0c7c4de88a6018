// The dialogs that create, change and delete schedules for backups.

import { h } from "./dom.js";
import { send, name as escape } from "./api.js";
import { count, words } from "./data.js";
import { choice, confirmLoss, field, open, showWarnings } from "./dialog.js";
import { quiet } from "./list.js";
import { unmatched } from "./reach.js";

/** @import { Data, Form } from "./data.js" */

/** @param {Kcore.CreateBackupRequest} spec */
export function keepRule({ keepDaily, keepWeekly, keepMonthly, keepLast }) {
  const periods = [keepDaily && count(keepDaily, "day"), keepWeekly && count(keepWeekly, "week"), keepMonthly && count(keepMonthly, "month")];
  const rules = [periods.some(Boolean) && `the last backup of ${periods.filter(Boolean).join(", ")}`, keepLast && `the latest ${count(keepLast, "backup")}`];
  return rules.filter(Boolean).join(", and ") || "all backups";
}

/**
 * @param {Form} form
 * @param {Partial<Kcore.CreateBackupRequest>} present Members without a field stay as they are.
 */
function requestOf(form, present) {
  /** @type {(text: string | undefined) => string[] | undefined} */
  const names = text => text ? words(text) : undefined;
  return {
    ...present, name: form.name ?? present.name, to: form.to, at: form.at, timeZone: form.timeZone || undefined,
    nodes: names(form.nodes), vms: names(form.vms),
    keepDaily: Number(form.keepDaily) || undefined, keepWeekly: Number(form.keepWeekly) || undefined, keepMonthly: Number(form.keepMonthly) || undefined,
    keepLast: Number(form.keepLast) || undefined,
    limit: form.limit || undefined, check: form.check ? true : undefined, boot: form.check === "boot" ? true : undefined,
  };
}

/**
 * @param {Data} data
 * @param {Kcore.CreateBackupRequest} [present] The schedule to change. Without it, the dialog creates one.
 */
export function editSchedule(data, present) {
  /** @type {Partial<Kcore.CreateBackupRequest>} */
  const spec = present ?? { at: "01:00", nodes: [data.status.node], keepDaily: 7, keepWeekly: 4 };

  /** @type {(label: string, name: "keepDaily" | "keepWeekly" | "keepMonthly" | "keepLast") => unknown} */
  const keep = (label, name) => field(label, name, { type: "number", min: 0, value: spec[name] });
  open(present ? `Change the schedule ${present.name}` : "Create a schedule", [
    !present && field("Name", "name", { required: true, maxlength: 63, autofocus: true }),
    field("Directory", "to", { required: true, placeholder: "/mnt/backup", value: spec.to }),
    h("div", { class: "pair" },
      field("Times of day, separated by commas", "at", { required: true, placeholder: "01:00, 13:00", value: spec.at }),
      field("Time zone", "timeZone", { placeholder: spec.timeZone ?? "that of the node", value: spec.timeZone })),
    field("Nodes that can write to the directory", "nodes", { required: true, value: spec.nodes?.join(" ") }),
    field("Virtual machines, separated by spaces", "vms", { placeholder: "all, also later ones", value: spec.vms?.join(" ") }),
    unmatched(data.vms.map(vm => vm.name), "vms"),
    h("fieldset", { class: "pair" }, h("legend", null, "Keep the last backup of so many"),
      keep("Days", "keepDaily"), keep("Weeks", "keepWeekly"), keep("Months", "keepMonthly")),
    keep("Also keep so many of the latest backups", "keepLast"),
    quiet("Each run prunes the other backups of the schedule, except those made by hand. If the four fields are empty, all are kept."),
    h("div", { class: "pair" },
      choice("After each backup", "check", [
        { value: "", label: "do nothing" }, { value: "read", label: "read all backups" }, { value: "boot", label: "also start a temporary clone" },
      ], spec.boot ? "boot" : spec.check ? "read" : ""),
      field("Limit for the transfer", "limit", { placeholder: "none, or for example 100M", value: spec.limit })),
    !present && choice("First backup", "first", [{ value: "now", label: "now, by hand, to test the directory" }, { value: "", label: "at that time" }], "now"),
  ], present ? "Change" : "Create", async form => {
    const request = requestOf(form, present ?? {}), { warnings } = await send("POST", `/v1/backups${present ? "?update=true" : ""}`, request);
    if (form.first) await send("POST", `/v1/backups/${escape(form.name ?? "")}/run`, {});
    showWarnings(request.name, warnings);
  });
}

/** @param {Kcore.BackupSummary} schedule */
export const deleteSchedule = ({ name, spec }) => confirmLoss(
  `Delete the schedule ${name}?`, [`the schedule. Its backups stay in ${spec.to}, and kctl restore vm can still restore them`], "Delete",
  async () => { await send("DELETE", `/v1/backups/${escape(name)}`); });
