// The charts of a node or a VM.

import { signal } from "@preact/signals";
import { useQuery } from "../api/query";
import type { Schema } from "../api/types";
import { Chart } from "../kit/Chart";
import { count, percent, size } from "../kit/format";
import { Empty, Loaded, SectionHead, Segments } from "../kit/Layout";

type Point = Schema<"GuestUsage">;

const SECONDS: Record<string, number | undefined> = { hour: 3600, day: 86_400, week: 7 * 86_400 };

/** The range counts for all views, so that users can compare them. */
const range = signal("hour");

interface Figure { title: string; top?: number; format: (value: number) => string; series: { note: string; read: (point: Point) => number | undefined }[] }

const DISK_FIGURES: Figure[] = [
  { title: "Disks", format: value => `${size(value)}/s`,
    series: [{ note: "written", read: point => point.disk?.written }, { note: "read", read: point => point.disk?.read }] },
  { title: "Disk requests", format: value => `${value.toFixed(0)}/s`, series: [{ note: "", read: point => point.disk?.operations }] },
  { title: "Disk latency", format: value => `${(value * 1000).toFixed(1)} ms`,
    series: [{ note: "", read: point => point.disk?.latencySeconds }] },
];

function figuresOf({ guest, points }: Schema<"UsageSeries">, { cpu, memoryBytes }: Schema<"VmSize">): Figure[] {
  const memory = !guest ? { note: `of ${size(memoryBytes)}`, read: (point: Point) => point.memoryBytes }
    : points.some(point => point.guestMemoryBytes !== undefined) ? { note: "used by the guest", read: (point: Point) => point.guestMemoryBytes }
      : { note: "on the host", read: (point: Point) => point.memoryBytes };
  const dropped: Figure = { title: "Dropped packets", format: value => `${value.toFixed(1)}/s`, series: [{ note: "", read: point => point.dropped }] };
  const cpuWait: Figure = {
    title: "Waiting for a CPU", top: cpu, format: value => `${percent(value, cpu)}%`, series: [{ note: "", read: point => point.cpuWait }],
  };
  return [
    { title: "CPU", top: cpu, format: value => `${percent(value, cpu)}%`,
      series: [{ note: `of ${guest ? `${cpu} vCPU` : count(cpu, "core")}`, read: p => p.cpu }] },
    { title: "Memory", top: Math.max(memoryBytes, ...points.map(point => memory.read(point) ?? 0)), format: size, series: [memory] },
    { title: "Network", format: value => `${size(value)}/s`,
      series: [{ note: "out", read: point => point.sent }, { note: "in", read: point => point.received }] },
    ...points.some(point => point.disk) ? DISK_FIGURES : [],
    ...points.some(point => point.cpuWait !== undefined) ? [cpuWait] : [],
    ...points.some(point => point.dropped > 0) ? [dropped] : [],
  ];
}

function Charts({ usage, capacity }: { usage: Schema<"UsageSeries">; capacity: Schema<"VmSize"> }) {
  if (usage.points.every(point => point.cpu === undefined)) return <div class="card"><Empty title="The load appears within half a minute" /></div>;
  return (
    <div class="card charts" id="load">
      {figuresOf(usage, capacity).map(({ title, series, format, top }) => {
        const values = series.map(({ read }) => usage.points.map(point => point.cpu === undefined ? null : read(point) ?? null));
        const latest = values.map(all => all.at(-1) ?? null).map(value => value === null ? "–" : format(value));
        return (
          <figure key={title}>
            <figcaption>
              <span>{title}</span>
              {series.map(({ note }, i) => <span key={note}>{series.length > 1 && <i class={i > 0 ? "second" : ""} />}<b>{latest[i]}</b> {note}</span>)}
            </figcaption>
            <Chart label={`${title} of the last ${range.value}`} series={values} top={top} format={format} intervalSeconds={usage.intervalSeconds}
              rangeSeconds={SECONDS[range.value] ?? 0} />
          </figure>
        );
      })}
    </div>
  );
}

/** Without a guest, it shows the node itself. The charts end at the capacity. */
export function Load({ node, guest, capacity }: { node: string; guest?: string; capacity: Schema<"VmSize"> }) {
  const answer = useQuery("getUsageHistory", { guest, targetNode: node, range: range.value });
  return (
    <>
      <SectionHead title="Load">
        <Segments label="Range" value={range.value} onChange={value => { range.value = value; }}
          options={["Hour", "Day", "Week"].map(title => ({ title, value: title.toLowerCase() }))} />
      </SectionHead>
      <Loaded answer={answer}>{usage => <Charts usage={usage} capacity={capacity} />}</Loaded>
    </>
  );
}
