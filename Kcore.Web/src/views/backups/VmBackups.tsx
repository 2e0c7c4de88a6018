// The backups on the page of a VM.

import { Archive, Check, TriangleAlert } from "lucide-preact";
import { useState } from "preact/hooks";
import { vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Vm } from "../../api/types";
import { Badge, Mark } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { Warning } from "../../kit/Failure";
import { count, listOf, moment, size } from "../../kit/format";
import { Card, Empty, Loaded, Time } from "../../kit/Layout";
import { Table } from "../../kit/Table";
import { seriesOf, type LatestBackup } from "../vms/vm";
import { DeleteButton } from "./DeleteBackups";
import { editSchedule } from "./EditSchedule";
import { FilesButton } from "./Files";
import { restoreVm } from "./Restore";
import { nextOf, timesOf } from "./schedule";
import { BackUpButton, BackupState, Failures, RestoreButton } from "./Series";
import { useBackups } from "./useBackups";

const MARKS = 14, ROWS = 30;

const AddSchedule = () => <Button needs="createSchedule" onClick={() => editSchedule()}>Add schedule</Button>;

function SeriesCard({ of: series }: { of: LatestBackup }) {
  const { schedule, vm, latest, state, copied } = series, answer = useBackups(schedule.name, latest ? vm : null, series), [isAll, setAll] = useState(false);
  return (
    <Card id={`backups-${schedule.name}`} title={`Backup schedule “${schedule.name}”`} icon={Archive}
      actions={<>
        <BackupState of={state} /><BackUpButton schedule={schedule.name} series={series} />
        <DeleteButton schedule={schedule.name} series={series} />
        {answer.error && <RestoreButton schedule={schedule.name} series={series} />}
      </>}>
      <p class="series-times">
        {series.isScheduled ? `${timesOf(schedule)}, to ${schedule.spec.to}.` : "The schedule makes no further backups of it."}
        {copied && <> The offsite copy has the backup of <Time of={copied} />.</>}
      </p>
      {(series.failure ?? series.copyFailure ?? series.unreachable) && <Warning><Failures of={series} /></Warning>}
      {!latest ? !series.unreachable && series.isScheduled && <Empty title="No backups yet">The next run is {nextOf(schedule)}.</Empty> : (
        <Loaded answer={answer}>
          {backups => <>
            <Table label={`Backups by ${schedule.name}`} rows={isAll ? backups : backups.slice(0, ROWS)} keyOf={backup => backup.name}
              columns={[
                { title: "Time", cell: backup => <Time of={backup.time} /> },
                { title: "Disks", kind: "text", cell: ({ damage, disks }) => damage ? <><Badge tone="bad">Damaged</Badge> {damage}</> : disks.join(", ") },
                { title: "Size", kind: "number", cell: backup => size(backup.bytes) },
                { title: "Last read", cell: ({ readAt, damage }) => readAt ? <Time of={readAt} /> : !damage && "Not yet" },
              ]}
              actions={backup => <>
                {!backup.damage && (
                  <Button needs="restoreBackup" label={`Restore the backup of ${moment(backup.time)}`}
                    onClick={() => restoreVm(schedule.name, vm, backup.name)}>Restore</Button>
                )}
                {!backup.damage && <FilesButton schedule={schedule.name} vm={vm} backup={backup} />}
                <DeleteButton schedule={schedule.name} series={series} backup={backup} />
              </>}
              empty={<Empty title="The directory has no backups of this VM" />} />
            {!isAll && backups.length > ROWS && <div class="buttons"><Button onClick={() => setAll(true)}>Show all {backups.length}</Button></div>}
          </>}
        </Loaded>
      )}
    </Card>
  );
}

/** The tab of a VM. It also shows the backups of a VM that no longer exists. */
export function VmBackups({ name }: { name: string }) {
  const answer = useQuery("listSchedules", {}), all = seriesOf(answer.value ?? [], name);
  return (
    <Loaded answer={answer}>
      {() => <>
        {vms.value.some(vm => vm.name === name && vm.backup?.schedules.length === 0) && (
          <div class="card" id="backups"><Empty icon={Archive} title="No schedule backs up this VM" action={<AddSchedule />} /></div>
        )}
        {all.map(series => <SeriesCard key={series.schedule.name} of={series} />)}
      </>}
    </Loaded>
  );
}

/** The daemon keeps no history of failed runs, so the marks stand for the stored backups, and for the latest attempt if it has failed. */
function Marks({ of: series }: { of: LatestBackup }) {
  const { schedule, vm, latest, failure } = series, { value: backups = [], error } = useBackups(schedule.name, latest ? vm : null, series);
  const marks = [
    ...failure ? [{ isGood: false, text: `${moment(failure.time)}: failed` }] : [],
    ...backups.map(({ time, bytes, damage }) => ({ isGood: !damage, text: `${moment(time)}: ${damage ? "damaged" : size(bytes)}` })),
  ].slice(0, MARKS).reverse();
  const damaged = backups.filter(backup => backup.damage).length;
  const stored = error ? "The backups cannot be listed" : `${count(backups.length || series.backups, "backup")} kept${damaged ? `, ${damaged} damaged` : ""}`;
  return (
    <>
      <div class="backup-marks">
        {marks.map(({ isGood, text }, i) =>
          <span key={i} role="img" class={isGood ? "good" : "warn"} title={text} aria-label={text}>{isGood ? <Check /> : <TriangleAlert />}</span>)}
      </div>
      <small title={error?.message}>{latest && stored}</small>
    </>
  );
}

/** The card in the summary of a VM. */
export function LastBackup({ vm: { name, backup } }: { vm: Vm }) {
  const all = seriesOf(useQuery("listSchedules", {}).value ?? [], name);
  if (!backup) return null;
  const { schedules, failing, isRecent, latest, latestBy, next } = backup;
  const isAtRisk = !isRecent || failing.length > 0 || schedules.length === 0;
  const seriesBy = (schedule: string | undefined) => all.find(series => series.schedule.name === schedule);
  const toRun = schedules.find(schedule => failing.includes(schedule)) ?? schedules[0];
  const stored = seriesBy(latestBy), scheduled = seriesBy(toRun), marked = stored ?? scheduled;
  const note = all.some(series => series.state === "Running") ? "Backing up now by" : "Backup schedule";
  return (
    <Card id="last-backup" title="Last backup" icon={Archive}
      actions={stored && <RestoreButton kind="link" schedule={stored.schedule.name} series={stored} />}>
      <div class="backup-line">
        <div>
          <b class={`last-backup ${isAtRisk ? "warn" : ""}`}>{isAtRisk && <Mark tone="warn" />}{latest ? <Time of={latest} /> : "None"}</b>
          <small>{schedules.length > 0 ? `${note} ${listOf(schedules.map(one => `“${one}”`))}`
            : "No schedule backs up this VM."}</small>
        </div>
        {schedules.length === 0 ? <AddSchedule /> : scheduled && <BackUpButton schedule={scheduled.schedule.name} series={scheduled} />}
      </div>
      {all.map(series =>
        <Failures key={series.schedule.name} of={series} by={all.length > 1 ? series.schedule.name : ""} />)}
      {marked && <Marks of={marked} />}
      {next && <div><small>Next: {moment(next)}</small></div>}
    </Card>
  );
}
