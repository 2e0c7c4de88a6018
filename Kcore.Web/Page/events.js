// Events, each with its clock time and the colour of its kind.

import { h, age } from "./dom.js";
import { name as escape } from "./api.js";
import { head, read } from "./parts.js";
import { table } from "./table.js";

/** @import { Data } from "./data.js" */

/** @type {[string, RegExp][]} The first pattern that matches the type of an event gives its colour. */
const TONES = [
  ["good", /Solved|Alive|HostBack|PathRestored|Reconnected|Agreed|Cleared|Resumed|Undrained|Ready|Started/],
  ["bad", /ProblemFound|Failed|Dead|Broken|Silent|Isolated|Conflict|Diverged|Damaged|Frozen|GivenUp|Paused|Lost|Blocks/],
  ["warn", /Suspected|Degraded|TooSmall|Orphaned|Aborted|UpgradeNeeded|Drift|Spoofing|Killed|TakenOver|Kept|Drained/],
];

/**
 * The time of day, with the date if it is not today.
 * @param {string} time
 */
export function clock(time) {
  const date = new Date(time), isToday = date.toDateString() === new Date().toDateString();
  const text = date.toLocaleString([], {
    hourCycle: "h23", hour: "2-digit", minute: "2-digit", ...isToday ? { second: "2-digit" } : { month: "short", day: "numeric" },
  });
  return h("time", { datetime: time, title: `${age(time)} ago` }, text);
}

/**
 * The node that an event is about, or the one that reports it.
 * @param {Data} data
 * @param {Kcore.EventInfo} event
 */
const placeOf = (data, event) => data.nodes.find(n => n.id === event.node)?.name ?? event.node?.slice(0, 8) ?? event.reporter;

/**
 * Who has caused an event, in the words of `kctl events`. Undefined if no request has caused it.
 * @param {Kcore.EventInfo} event
 */
const actorOf = ({ details: { user, login, userNode, via } }) =>
  user && `${login ? `${login} as ` : ""}${user}${userNode ? ` on ${userNode}` : ""}${via === "page" ? ", web UI" : ""}`;

/**
 * Returns a function that shows the message of an event. A problem that a later event has solved loses its colour.
 * @param {Kcore.EventInfo[]} events
 * @returns {(event: Kcore.EventInfo, prefix?: string) => unknown}
 */
function messagesOf(events) {
  const solutions = events.filter(e => e.type === "ProblemSolved");
  return (event, prefix = "") => {
    const isOver = event.type === "ProblemFound"
      && solutions.some(s => s.reporter === event.reporter && s.sequence > event.sequence && s.message.endsWith(event.message));
    const tone = isOver ? "quiet" : TONES.find(([, types]) => types.test(event.type))?.[0];
    const isUnmarked = event.type === "ProblemSolved" && !/^solved/i.test(event.message);
    return h("span", { class: tone, "data-type": event.type }, prefix, isUnmarked && "Solved: ", event.message, isOver && " (solved)");
  };
}

/**
 * A card with the latest events, the newest one first.
 * @param {Data} data
 * @param {Kcore.EventInfo[]} events The oldest one comes first.
 */
export function recentEvents(data, events) {
  const message = messagesOf(events);
  return h("section", { class: "card", id: "events" }, h("h2", null, "Recent events"), h("ul", { class: "events" }, events.slice(-10).reverse().map(e => {
    const node = placeOf(data, e), actor = actorOf(e);
    return h("li", null, clock(e.time),
      h("span", null, message(e, e.message.includes(node) ? "" : `${node}: `), actor && h("span", { class: "quiet" }, ` (by ${actor})`)));
  })));
}

/** @type {(query: string, redraw: () => void) => Kcore.EventInfo[]} */
const latest = (query, redraw) => read(`/v1/events/recent?limit=10&${query}`, redraw).value?.events ?? [];

/** @type {(node: string, redraw: () => void) => Kcore.EventInfo[]} */
export const eventsOfNode = (node, redraw) => latest(`targetNode=${escape(node)}`, redraw);

/**
 * Asks all nodes, because each of them keeps the events of the time in which it had the VM.
 * @type {(vm: string, redraw: () => void) => Kcore.EventInfo[]}
 */
export const eventsOfVm = (vm, redraw) => latest(`all=true&brief=true&vm=${escape(vm)}`, redraw);

/**
 * The page with the events of all nodes.
 * @param {Data} data
 * @param {() => void} redraw
 */
export function events(data, redraw) {
  const message = messagesOf(data.events);
  return [head("Events"), table("events", [
    { title: "Time", value: r => -Date.parse(r.time), cell: r => clock(r.time) },
    { title: "Type", value: r => r.type },
    { title: "Node", value: r => placeOf(data, r) },
    { title: "User", value: r => actorOf(r) ?? "", cell: actorOf },
    { title: "Event", value: r => r.message, cell: r => message(r), text: true },
  ], data.events, redraw, "There are no events.")];
}
