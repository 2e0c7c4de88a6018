import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { isDark } from "./theme";
import { clock, moment } from "./format";

export interface ChartProps {
  label: string;
  /** One or two series of the same length, which end now. Null is a gap. */
  series: (number | null)[][];
  /** The time between two values, and the time that the chart shows. */
  intervalSeconds: number;
  rangeSeconds: number;
  /** Without it, the highest value is the top. */
  top?: number;
  format: (value: number) => string;
}

const HEIGHT = 108, DAY = 86_400;

/** A canvas does not know the variables of the style sheet. */
function colourOf(element: HTMLElement, variable: string) {
  element.style.color = `var(${variable})`;
  return getComputedStyle(element).color;
}

function draw(element: HTMLElement, { series, intervalSeconds, rangeSeconds, top, format }: ChartProps) {
  const now = Date.now() / 1000, start = now - rangeSeconds, highest = top ?? (Math.max(...series.flat().map(value => value ?? 0)) || 1);
  const times = (series[0] ?? []).map((_, i, all) => now - (all.length - 1 - i) * intervalSeconds);
  const text = { stroke: colourOf(element, "--text-quiet"), font: `12px ${getComputedStyle(element).fontFamily}`, ticks: { show: false } };
  const timeText = (time: number) => time === now ? "now" : rangeSeconds >= DAY ? moment(time * 1000).replace(/ \S+$/, "") : clock(time * 1000);
  const lines = [
    { stroke: colourOf(element, "--chart-1"), fill: colourOf(element, "--chart-fill") },
    { stroke: colourOf(element, "--chart-2"), dash: [3 * devicePixelRatio, 3 * devicePixelRatio] },
  ];
  return new uPlot({
    width: element.clientWidth,
    height: HEIGHT,
    padding: [8, 14, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: { x: { time: false, range: [start, now] }, y: { range: [0, highest] } },
    axes: [
      { ...text, size: 24, grid: { show: false }, splits: [start, now - rangeSeconds / 2, now], values: (_, all) => all.map(timeText) },
      { ...text, size: 64, grid: { stroke: colourOf(element, "--line"), width: 1 },
        splits: [0, highest / 2, highest], values: () => ["0", "", format(highest)] },
    ],
    series: [{}, ...series.map((_, i) => ({ ...lines[i], width: 1.5, points: { show: false } }))],
  }, [times, ...series], element);
}

export function Chart(props: ChartProps) {
  const element = useRef<HTMLDivElement>(null), theme = isDark.value;
  useEffect(() => {
    const area = element.current;
    if (!area) return undefined;
    const plot = draw(area, props), observer = new ResizeObserver(() => plot.setSize({ width: area.clientWidth, height: HEIGHT }));
    observer.observe(area);
    return () => {
      observer.disconnect();
      plot.destroy();
    };
  }, [props, theme]);
  return <div ref={element} class="chart" role="img" aria-label={props.label} />;
}
