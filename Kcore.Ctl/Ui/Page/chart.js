import { h, svg, percent, phone, size } from "./dom.js";

const HEIGHT = 92, LEFT = 72, TOP = 10, BOTTOM = 18, HOUR = 3600;

const COLOURS = ["var(--fill)", "var(--warn)"];

/** Draws series of numbers over the last hour as lines. A series that is shorter than an hour ends at the right side too. */
function chart(title, seconds, series, format, capacity) {
  const width = phone.matches ? 340 : 560, last = Math.max(HOUR / seconds, ...series.map(s => s.values.length)) - 1;
  const top = capacity || Math.max(...series.flatMap(s => s.values)) || 2;
  const x = (i, length) => LEFT + (width - LEFT - 2) * (last + 1 - length + i) / last, y = v => TOP + (HEIGHT - TOP - BOTTOM) * (1 - Math.min(v / top, 1));
  const line = values => values.map((v, i) => `${i ? "L" : "M"}${x(i, values.length).toFixed(1)} ${y(v).toFixed(1)}`).join("");
  const now = series.map(s => `${s.name} ${format(s.values.at(-1))}`).join(", ");
  return h("figure", { class: "chart" },
    h("figcaption", null, h("strong", null, title), h("ul", { class: "legend" }, series.map((s, i) => {
      const sample = h("i");
      sample.style.background = COLOURS[i];
      return h("li", null, sample, `${s.name}: ${format(s.values.at(-1))} now`);
    }))),
    svg("svg", { viewBox: `0 0 ${width} ${HEIGHT}`, role: "img", "aria-label": `${title} of the last hour, now ${now}` },
      [0, top / 2, top].map(v => [
        svg("line", { x1: LEFT, x2: width, y1: y(v), y2: y(v), stroke: "var(--line)" }),
        svg("text", { x: LEFT - 6, y: y(v) + 4, "text-anchor": "end" }, format(v)),
      ]),
      [[0, "start", "1 h ago"], [.5, "middle", "30 min ago"], [1, "end", "now"]].map(([share, anchor, text]) => svg("text", { x: LEFT + (width - LEFT) * share, y: HEIGHT - 3, "text-anchor": anchor }, text)),
      series.map((s, i) => svg("path", { d: line(s.values), stroke: COLOURS[i] }))));
}

/** A card with the load of a node or a VM. The charts end at its processors and its memory. */
export function history({ points, intervalSeconds, guest }, processors, memoryBytes) {
  const of = member => points.map(p => p[member] ?? 0), draw = (title, series, format, capacity) => chart(title, intervalSeconds, series, format, capacity);
  return h("section", { class: "card", id: "load" },
    points.length < 2 ? h("p", { class: "quiet" }, "The load appears half a minute after the start of the daemon.") : [
    draw("Processors", [{ name: "busy", values: of("cpu") }], v => `${Math.min(percent(v, processors), 100)} %`, processors),
    draw("Memory", [{ name: guest ? "used, with the hypervisor" : "used", values: of("memoryBytes") }], size, memoryBytes),
    draw(guest ? "Traffic" : "Traffic of guests", [{ name: "received", values: of("received") }, { name: "sent", values: of("sent") }], v => `${size(v)}/s`),
    of("dropped").some(Boolean) && draw("Dropped packets", [{ name: "dropped", values: of("dropped") }], v => `${v < 10 ? v.toFixed(1) : Math.round(v)}/s`),
  ]);
}
