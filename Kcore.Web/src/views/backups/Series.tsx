// The parts that show the backups of one VM by one schedule.

import { call } from "../../api/client";
import type { Schema } from "../../api/types";
import { Badge, State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { ago, inOwnZone, listOf, momentInText } from "../../kit/format";
import { notify } from "../../kit/notices";
import { restoreVm } from "./Restore";
import { exists, type Series } from "./schedule";
import "./backups.css";

interface Props { schedule: string; series: Series }

/** Without names, it backs up all VMs of the schedule. */
export async function backUp(schedule: string, vms?: string[]) {
  const { warnings } = await call("runSchedule", { name: schedule }, { vms });
  notify(vms ? `The backup of ${listOf(vms)} was requested` : `The backups of ${schedule} were requested`, warnings);
}

/** The state of a schedule, or of one of its VMs. */
export const BackupState = ({ of }: { of: string }) =>
  of === "Missing" ? <Badge tone="warn">No such VM</Badge>
    : of === "Running" ? <Badge tone="busy">Backing up</Badge>
    : of === "Failed" || of === "Unreachable" ? <Badge tone="warn">{of}</Badge> : <State of={of} />;

const Reason = ({ what, of }: { what: string; of: Schema<"BackupFailure"> | undefined }) => !of ? null : (
  <small class="backup-failure">
    {what} failed on {of.node}, {ago(of.time)}: {inOwnZone(of.reason)}{of.next && <code class="sentence">{of.next}</code>}
  </small>
);

/** @param by The schedule, if the reader could not tell which one is meant. */
export const Failures = ({ of, by }: { of: Series; by?: string }) => <>
  <Reason what={by ? `The backup by “${by}”` : "The backup"} of={of.failure} />
  <Reason what={by ? `The offsite copy of “${by}”` : "The offsite copy"} of={of.copyFailure} />
  {of.unreachable && <small class="backup-failure">No live node finds the backup of {momentInText(of.unreachable)}.</small>}
</>;

export const BackUpButton = ({ schedule, series }: Props) => exists(series) && (
  <Button needs="runSchedule" label={`Back up now: ${series.vm}`} onClick={() => backUp(schedule, [series.vm])}>Back up now</Button>
);

export const RestoreButton = ({ schedule, series: { vm, latest }, kind }: Props & { kind?: "link" }) => !latest ? null
  : <Button needs="restoreBackup" kind={kind} label={`Restore ${vm}`} onClick={() => restoreVm(schedule, vm)}>Restore</Button>;
