import type { Schema } from "../api/types";
import { percent, size, sizeOf } from "./format";

type Transfer = Schema<"TransferProgress">;

/** A bar for a share. The text beside it must have the figure too. */
export function Meter({ part, whole, label }: { part: number; whole: number; label: string }) {
  const share = percent(part, whole);
  return <span class="meter" role="img" aria-label={`${label}: ${share}%`}><span style={{ width: `${share}%` }} /></span>;
}

/** A figure with its bar. */
export const Gauge = ({ label, text, part, whole }: { label: string; text?: string; part: number; whole: number }) => (
  <div class={`gauge ${percent(part, whole) >= 90 ? "full" : ""}`}>
    <span>{label}</span><b>{text ?? `${percent(part, whole)}%`}</b><Meter part={part} whole={whole} label={label} />
  </div>
);

export const transferText = ({ what, doneBytes, totalBytes, throttlePercent }: Transfer) =>
  `${what}: ${totalBytes ? sizeOf(doneBytes, totalBytes) : size(doneBytes)}${throttlePercent ? `, guest slowed by ${throttlePercent}%` : ""}`;

export const Progress = ({ of }: { of: Transfer }) => (
  <span class="progress"><span>{transferText(of)}</span>{of.totalBytes ? <Meter part={of.doneBytes} whole={of.totalBytes} label="Done" /> : null}</span>
);
