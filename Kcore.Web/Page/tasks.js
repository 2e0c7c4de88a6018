// Long work of the daemons, such as drains and moves. It continues when the page is closed.

import { h, bar, size, state } from "./dom.js";
import { send, name as escape } from "./api.js";
import { clock } from "./events.js";
import { button, head, incomplete, link, read } from "./parts.js";
import { table } from "./table.js";

/** @import { Data } from "./data.js" */

const SHOWN_MAX = 3;

/** Kinds whose names in the API do not explain themselves. */
const KINDS = new Map([["copy", "clone"], ["offsite", "offsite copy"]]);

/**
 * @param {Data} data
 * @param {() => void} redraw
 * @returns {Kcore.TaskReport | undefined}
 */
export const tasksOf = (data, redraw) => read("/v1/tasks", redraw, data.nodes.length).value;

/** @param {Kcore.TransferProgress} progress */
export const progressText = ({ what, doneBytes, totalBytes, throttlePercent }) =>
  `${what}: ${size(doneBytes)}${totalBytes ? ` of ${size(totalBytes)}` : ""}${throttlePercent ? `, guest slowed by ${throttlePercent} %` : ""}`;

/** @param {Kcore.TaskInfo} task */
const progressOf = ({ progress }) => progress && h("div", { class: "progress" },
  progressText(progress), progress.totalBytes ? bar(progress.doneBytes, progress.totalBytes, "Done") : null);

/** @param {Kcore.TaskInfo} task */
const textOf = ({ text, step, state }) => step && state === "running" ? `${text}: ${step}` : text;

/** @type {(task: Kcore.TaskInfo, place: string) => unknown} */
const cancel = (task, place) =>
  button("Cancel", () => send("DELETE", `/v1/tasks/${escape(task.id)}`), { id: `${place}-${task.id}`, "aria-label": `Cancel: ${task.text}` });

/** @param {Kcore.Problem | undefined} problem */
export const problemOf = problem => problem && h("div", { class: "bad" },
  problem.message, problem.details?.map(text => h("div", null, text)), problem.next && h("div", null, "Next: ", h("code", null, problem.next)));

/**
 * The running tasks, for the header of every page.
 * @param {Data} data
 * @param {() => void} redraw
 */
export function runningTasks(data, redraw) {
  const running = data.lost ? [] : tasksOf(data, redraw)?.tasks.filter(task => task.state === "running") ?? [];
  return [
    ...running.slice(0, SHOWN_MAX).map(task => h("div", { class: "task" }, h("span", null, textOf(task)), progressOf(task), cancel(task, "cancel"))),
    ...running.length > SHOWN_MAX ? [h("div", { class: "task" }, h("a", { href: "#/tasks" }, `and ${running.length - SHOWN_MAX} more`))] : [],
  ];
}

/**
 * The page with the running and the latest tasks of all nodes.
 * @param {Data} data
 * @param {() => void} redraw
 */
export function tasks(data, redraw) {
  const report = tasksOf(data, redraw);
  return [head("Tasks"), incomplete(report?.missing ?? []), table("tasks", [
    { title: "Started", value: r => -Date.parse(r.startedAt), cell: r => clock(r.startedAt) },
    { title: "Kind", value: r => KINDS.get(r.kind) ?? r.kind },
    { title: "Task", value: r => r.text, cell: r => [textOf(r), r.state === "running" && progressOf(r), problemOf(r.problem)], text: true },
    { title: "State", value: r => r.state, cell: r => [state(r.state), r.state === "running" && [" ", cancel(r, "end")]], isGroup: true },
    { title: "Node", value: r => r.node, cell: r => link("nodes", r.node) },
    { title: "User", value: r => r.user ?? "", cell: r => r.user },
    { title: "Ended", value: r => r.endedAt ?? "", cell: r => r.endedAt && clock(r.endedAt) },
  ], report?.tasks ?? [], redraw, "There are no tasks. Drains, moves, clones, snapshots, downloads, backups and restores appear here.")];
}
