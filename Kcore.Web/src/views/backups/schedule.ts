// What the views need to know about a backup schedule.

import type { Schema } from "../../api/types";
import { command, count, listOf, moment, ownZone, words } from "../../kit/format";

export type Schedule = Schema<"BackupSummary">;
export type Spec = Schema<"CreateBackupRequest">;

/** The backups that one schedule has made of one VM. */
export type Series = Schema<"VmBackups">;

export const DEFAULTS = { at: "01:00", keepDaily: 7, keepWeekly: 4 };

export function retentionOf({ keepDaily, keepWeekly, keepMonthly, keepLast }: Partial<Spec>) {
  const periods = ([[keepDaily, "day"], [keepWeekly, "week"], [keepMonthly, "month"]] as const).flatMap(([number, unit]) => number ? count(number, unit) : []);
  const rules = [periods.length > 0 && `the last backup of each of ${listOf(periods)}`, keepLast && `the latest ${count(keepLast, "backup")}`];
  return `Keeps ${rules.filter(Boolean).join(", and ") || "all backups"}`;
}

export const timesOf = ({ spec, timeZone }: Schedule) => `Every day at ${listOf(words(spec.at ?? DEFAULTS.at))}${timeZone ? ` (${timeZone})` : ""}`;

/** The next run in the zone of the browser. It names this zone if the times of the schedule are in another one. */
export const nextOf = ({ next, timeZone }: Schedule) => `${moment(next)}${timeZone === ownZone ? "" : ` your time (${ownZone})`}`;

/** False for a deleted VM, and for a name in the schedule that no VM has. */
export const exists = ({ state }: Series) => state !== "Deleted" && state !== "Missing";

/** Whether a directory is an SMB share with a user, who has a password. */
export const hasLogin = (to = "") => /^(smb3?|cifs):\/\/[^/]+@/i.test(to);

/** The command that creates a schedule. */
export function commandOf(spec: Spec) {
  const option = (name: string, value: string | number | undefined) => value ? [name, String(value)] : [];
  return command(
    "kctl", "create", "schedule", spec.name || "NAME", "--to", spec.to || "DIRECTORY", ...option("--at", spec.at !== DEFAULTS.at ? spec.at : undefined),
    ...option("--time-zone", spec.timeZone), ...spec.nodes?.flatMap(node => ["--node", node]) ?? [], ...spec.vms?.flatMap(vm => ["--vm", vm]) ?? [],
    ...option("--keep-daily", spec.keepDaily), ...option("--keep-weekly", spec.keepWeekly), ...option("--keep-monthly", spec.keepMonthly),
    ...option("--keep-last", spec.keepLast), ...option("--limit", spec.limit), spec.boot ? "--boot" : spec.check && "--check",
    ...hasLogin(spec.to) ? ["--share-password-file", "FILE"] : [],
    ...option("--copy-to", spec.copyTo), ...option("--password-file", spec.copyTo && "FILE"), ...option("--copy-keep-days", spec.copyKeepDays));
}
