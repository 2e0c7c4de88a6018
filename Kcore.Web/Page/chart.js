// The charts of the load of a node or a VM.

import { h, svg, percent, phone, size } from "./dom.js";
import { name as escape } from "./api.js";
import { card, quiet } from "./list.js";
import { button, read } from "./parts.js";

/** @typedef {{ name: string, values: (number | undefined)[] }} Series A value is undefined if nothing was measured. */

const HEIGHT = 92, LEFT = 72, TOP = 10, BOTTOM = 18;

const COLOURS = ["var(--fill)", "var(--warn)"];

/** Each mark is a position on the time axis from 0 to 1, with its text. */
const HOUR = { id: "hour", title: "Hour", seconds: 3600, marks: [{ at: 0, text: "1 h ago" }, { at: .5, text: "30 min ago" }] };
const RANGES = [
  HOUR,
  { id: "day", title: "Day", seconds: 86400, marks: [{ at: 0, text: "24 h ago" }, { at: .5, text: "12 h ago" }] },
  { id: "week", title: "Week", seconds: 7 * 86400, marks: [{ at: 0, text: "7 days ago" }, { at: 4 / 7, text: "3 days ago" }] },
];

/** The chosen range counts for all pages, so that users can compare them. */
let range = HOUR;

/**
 * Draws series as lines. A series that is shorter than the range ends at the right side too.
 * @param {string} title
 * @param {number} seconds The time between two values.
 * @param {Series[]} series
 * @param {(value: number) => string} format
 * @param {number} [capacity] The top of the chart. Without it, the highest value is the top.
 */
function chart(title, seconds, series, format, capacity) {
  const width = phone.matches ? 340 : 560, last = Math.max(range.seconds / seconds, ...series.map(s => s.values.length)) - 1;
  const top = capacity || Math.max(...series.flatMap(s => s.values.map(v => v ?? 0))) || 2;

  /** @type {(value: number) => number} */
  const y = value => TOP + (HEIGHT - TOP - BOTTOM) * (1 - Math.min(value / top, 1));

  /** @type {(one: Series) => string} After a gap, the line begins with a dot, so that a single value is visible. */
  const line = ({ values }) => values.map((value, i) => {
    if (value === undefined) return "";
    const point = `${(LEFT + (width - LEFT - 2) * (last + 1 - values.length + i) / last).toFixed(1)} ${y(value).toFixed(1)}`;
    return values[i - 1] === undefined ? `M${point}h0` : `L${point}`;
  }).join("");
  const legend = series.map(({ name, values }) => {
    const known = values.flatMap(v => v ?? []), average = known.reduce((sum, v) => sum + v, 0) / known.length;
    return `${name}: ${range === HOUR ? `${format(values.at(-1) ?? 0)} now` : `${format(average)} average`}`;
  });
  return h("figure", { class: "chart" },
    h("figcaption", null, h("strong", null, title), h("ul", { class: "legend" }, legend.map((text, i) => {
      const sample = h("i");
      sample.style.background = COLOURS[i];
      return h("li", null, sample, text);
    }))),
    svg("svg", { viewBox: `0 0 ${width} ${HEIGHT}`, role: "img", "aria-label": `${title} of the last ${range.id}, ${legend.join(", ")}` },
      [0, top / 2, top].map(v => [
        svg("line", { x1: LEFT, x2: width, y1: y(v), y2: y(v), stroke: "var(--line)" }),
        svg("text", { x: LEFT - 6, y: y(v) + 4, "text-anchor": "end" }, format(v)),
      ]),
      [...range.marks, { at: 1, text: "now" }].map(({ at, text }) =>
        svg("text", { x: LEFT + (width - LEFT) * at, y: HEIGHT - 3, "text-anchor": at === 0 ? "start" : at === 1 ? "end" : "middle" }, text)),
      series.map((s, i) => svg("path", { d: line(s), stroke: COLOURS[i] }))));
}

/**
 * @param {Kcore.UsageSeries} figures
 * @param {Kcore.VmSize} capacity
 */
function charts({ node, guest, points, intervalSeconds: seconds }, { cpu, memoryBytes }) {
  // An older node ignores the range of the request.
  if (range !== HOUR && points.length * seconds <= HOUR.seconds) return quiet(`Node ${node} has an older version, which keeps only the last hour.`);
  if (points.every(p => p.cpu === undefined)) return quiet("The load appears within half a minute.");

  /** @type {(name: string, member: "cpu" | "memoryBytes" | "received" | "sent" | "dropped") => Series} */
  const of = (name, member) => ({ name, values: points.map(p => p.cpu === undefined ? undefined : p[member] ?? 0) });
  return [
    chart("CPU", seconds, [of("busy", "cpu")], v => `${Math.min(percent(v, cpu), 100)} %`, cpu),
    chart("Memory", seconds, [of(guest ? "used, with the hypervisor" : "used", "memoryBytes")], size, memoryBytes),
    chart(guest ? "Traffic" : "Traffic of guests", seconds, [of("received", "received"), of("sent", "sent")], v => `${size(v)}/s`),
    points.some(p => p.dropped) && chart("Dropped packets", seconds, [of("dropped", "dropped")], v => `${v < 10 ? v.toFixed(1) : Math.round(v)}/s`),
  ];
}

/**
 * The card with the load of a node or a VM.
 * @param {{ node: string, name?: string }} subject Without a name, the node itself.
 * @param {Kcore.VmSize} capacity The charts end at these processors and this memory.
 * @param {() => void} redraw
 */
export function loadOf({ node, name }, capacity, redraw) {
  const { value, error } = read(`/v1/usage/history?${name ? `guest=${escape(name)}&` : ""}targetNode=${escape(node)}&range=${range.id}`, redraw);
  return card("load", "Load",
    RANGES.map(r => button(r.title, () => { range = r; redraw(); }, { class: "button small", "aria-pressed": String(r === range) })),
    value ? charts(value, capacity) : quiet(error?.message ?? "Loading …"));
}
