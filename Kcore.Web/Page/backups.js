// The backups that schedules have made.

import { h, age, size, state } from "./dom.js";
import { send, name as escape } from "./api.js";
import { count } from "./data.js";
import { card, list } from "./list.js";
import { ago, button, details, head, link, read } from "./parts.js";
import { restore } from "./restore.js";
import { deleteSchedule, editSchedule, keepRule } from "./schedules.js";

/** @import { Data } from "./data.js" */

const TITLES = ["State", "Last success", "Backups"];

/** @type {(found: Kcore.BackupFailure | undefined, subject?: string) => unknown} */
const failure = (found, subject = "") => found && h("div", { class: "bad" },
  `${subject}${found.reason} (${age(found.time)} ago, on ${found.node})`, found.next && [" → ", h("code", null, found.next)]);

/** @param {Kcore.BackupSummary} schedule */
const timesOf = ({ spec, timeZone }) => `${spec.at?.replaceAll(",", ", ")}${timeZone ? ` (${timeZone})` : ""}`;

/** @type {(schedule: string, vms?: string[]) => Promise<unknown>} */
const run = (schedule, vms) => send("POST", `/v1/backups/${escape(schedule)}/run`, { vms });

/**
 * The backups of one VM by one schedule.
 * @param {unknown} title The first cell.
 * @param {string} schedule
 * @param {Kcore.VmBackups} vm
 */
const row = (title, schedule, vm) => ({
  cells: [
    title, [state(vm.state), failure(vm.failure), failure(vm.copyFailure, "The offsite copy failed: ")], ago(vm.latest),
    vm.latest && `${count(vm.backups, "backup")}, ${size(vm.totalBytes)}`,
  ],
  actions: [
    vm.state !== "Deleted" && button("Back up now", () => run(schedule, [vm.vm]), { id: `run-${schedule}-${vm.vm}` }),
    vm.latest && button("Restore", () => restore(schedule, vm), { id: `restore-${schedule}-${vm.vm}` }),
  ],
});

/** @type {(redraw: () => void) => { value?: Kcore.BackupSummary[], error?: Error }} */
const schedulesOf = redraw => read("/v1/backups", redraw);

/**
 * The backups of a VM, for its page.
 * @param {Data} data
 * @param {string} name
 * @param {() => void} redraw
 */
export function backupsOf(data, name, redraw) {
  const rows = schedulesOf(redraw).value?.flatMap(s => s.vms.filter(vm => vm.vm === name).map(vm => row(s.name, s.name, vm)));
  return rows && card("backups", "Backups", rows.length === 0 && button("Create a schedule", () => editSchedule(data)),
    list(["Schedule", ...TITLES], rows, "No schedule backs up this VM."));
}

/**
 * The page with all schedules.
 * @param {Data} data
 * @param {() => void} redraw
 */
export function backups(data, redraw) {
  const { value: schedules, error } = schedulesOf(redraw);
  return [
    head("Backups", button("Create a schedule", () => editSchedule(data), { class: "button primary", id: "create" })),
    schedules ? schedules.length === 0 && h("section", { class: "card" }, "There is no schedule for backups.") : h("p", null, error?.message ?? "Loading …"),
    schedules?.map(s => card(`schedule-${s.name}`, s.name,
      [
        button("Back up all now", () => run(s.name), { id: `run-${s.name}` }),
        button("Change", () => editSchedule(data, s.spec), { id: `change-${s.name}` }),
        button("Delete", () => deleteSchedule(s), { id: `delete-${s.name}`, class: "button danger" }),
      ],
      details([
        ["State", state(s.state)], ["Runs", `every day at ${timesOf(s)}, to ${s.spec.to} on ${s.spec.nodes?.join(", ")}`],
        ["Retention", keepRule(s.spec)],
        ["Offsite copy", s.spec.copyTo], ["Last offsite copy", s.spec.copyTo && ago(s.lastCopy)],
      ]),
      list(["VM", ...TITLES], s.vms.map(vm => row(vm.state === "Deleted" ? vm.vm : link("vms", vm.vm), s.name, vm))))),
  ];
}
