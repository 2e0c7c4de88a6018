// The button that deletes one backup, or all backups of a deleted VM.

import { follow, type Report } from "../../api/client";
import type { Schema } from "../../api/types";
import { Button } from "../../kit/Button";
import { ConfirmLoss, openDialog } from "../../kit/Dialog";
import { command, count, momentInText, size } from "../../kit/format";
import { notify } from "../../kit/notices";
import type { Series } from "./schedule";

interface Props { schedule: string; series: Series; backup?: Schema<"SingleBackup"> }

function Confirm({ schedule, series: { vm, backups, totalBytes }, backup }: Props) {
  async function run(report: Report) {
    const { deleted } = await follow(report, "deleteBackups", { name: schedule }, { vm, backup: backup?.name, all: !backup });
    if (!deleted) return;
    notify(`${count(deleted.backups.length, "backup")} of ${vm} deleted, ${size(deleted.freedBytes)} freed`, deleted.warnings);
  }

  return (
    <ConfirmLoss title={`Delete ${backup ? "a backup" : "all backups"} of ${vm}?`} submit="Delete" onSubmit={run}
      losses={[backup ? `the backup of ${momentInText(backup.time)}` : `${count(backups, "backup")} with ${size(totalBytes)}`]}
      command={command("kctl", "backup", "delete", vm, ...backup ? ["--backup", backup.name] : ["--all"], "--schedule", schedule)}>
      <p>{backup && backups > 1 ? "The other backups stay intact." : "This schedule then has no backup of it."} Offsite copies stay.</p>
    </ConfirmLoss>
  );
}

/** Without a backup, it appears only for a deleted VM. */
export function DeleteButton(props: Props) {
  const { series: { vm, state, latest }, backup } = props;
  return !backup && (state !== "Deleted" || !latest) ? null : (
    <Button needs="deleteBackups" label={backup ? `Delete the backup of ${momentInText(backup.time)}` : `Delete all backups of ${vm}`}
      onClick={() => openDialog(<Confirm {...props} />)}>{backup ? "Delete" : "Delete all"}</Button>
  );
}
