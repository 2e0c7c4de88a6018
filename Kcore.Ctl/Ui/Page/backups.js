import { h, age, size, state } from "./dom.js";
import { send, name as escape } from "./api.js";
import { ago, button, head, link, read } from "./parts.js";
import { restore } from "./restore.js";

/** How many backups there are, and their size. */
const amount = vm => vm.latest && `, ${vm.backups === 1 ? "1 backup" : `${vm.backups} backups`}, ${size(vm.totalBytes)}`;

const failure = found => found && h("div", { class: "bad" }, `${found.reason} (${age(found.time)} ago, on ${found.node})`, found.next && [" → ", h("code", null, found.next)]);

const run = (schedule, vms) => send("POST", `/v1/backups/${escape(schedule)}/run`, vms ? { vms } : {});

/** One backup of a VM, with what can be done with it. */
const actions = (schedule, vm) => [
  vm.state !== "Deleted" && button("Back up now", () => run(schedule, [vm.vm]), { id: `run-${schedule}-${vm.vm}` }),
  vm.latest && button("Restore", () => restore(schedule, vm), { id: `restore-${schedule}-${vm.vm}` }),
];

const hint = text => h("p", null, text, " To create one: ", h("code", null, "kctl create backup nightly --to /mnt/backup --at 01:00"));

/** The backups of a VM, for its page. */
export function backupsOf(name, redraw) {
  const schedules = read("/v1/backups", redraw).value, found = schedules?.flatMap(s => s.vms.filter(v => v.vm === name).map(v => [s.name, v]));
  return schedules && h("section", { class: "card", id: "backups" }, h("h2", null, "Backups"),
    found.length === 0 && hint("No schedule backs up this VM."),
    found.map(([schedule, vm]) => h("div", { class: "entry" },
      h("div", null, h("b", null, ago(vm.latest)), ` ${schedule}, `, state(vm.state), amount(vm), failure(vm.failure)), actions(schedule, vm))));
}

/** The page with all schedules. */
export function backups(redraw) {
  const answer = read("/v1/backups", redraw), schedules = answer.value;
  return [
    head("Backups"),
    schedules ? schedules.length === 0 && h("section", { class: "card" }, hint("There is no schedule for backups.")) : h("p", null, answer.error?.message ?? "Loading …"),
    schedules?.map(s => h("section", { class: "card", id: `schedule-${s.name}` },
      h("div", { class: "head" }, h("h2", null, s.name), button("Back up all now", () => run(s.name), { id: `run-${s.name}` })),
      h("p", null, state(s.state), `, every day at ${s.spec.at} to ${s.spec.to} on ${s.spec.nodes.join(", ")}. Last success: `, ago(s.lastSuccess), "."),
      s.vms.map(vm => h("div", { class: "entry" },
        h("div", null, h("b", null, vm.state === "Deleted" ? vm.vm : link("vms", vm.vm)), " ", state(vm.state), ", ", ago(vm.latest), amount(vm), failure(vm.failure)),
        actions(s.name, vm))))),
  ];
}
