import { Archive, FolderCheck, Pencil, Plus, Search, Trash2 } from "lucide-preact";
import { useState } from "preact/hooks";
import { call } from "../../api/client";
import { vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import { user } from "../../api/user";
import { Button } from "../../kit/Button";
import { ConfirmLoss, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { command, compare, count, listOf, size } from "../../kit/format";
import { Card, Empty, Fact, Facts, Link, Loaded, Time } from "../../kit/Layout";
import { Menu } from "../../kit/Menu";
import { href } from "../../kit/route";
import { Table } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { DeleteButton } from "./DeleteBackups";
import { TestDirectory } from "./DirectoryTest";
import { editSchedule } from "./EditSchedule";
import { exists, nextOf, retentionOf, timesOf, type Schedule } from "./schedule";
import { BackUpButton, BackupState, Failures, RestoreButton, backUp } from "./Series";

/** A card shows this many VMs at first, so that the browser stays fast and the next schedule is in reach. */
const ROWS = 20, MORE_ROWS = 200;

function deleteSchedule({ name, spec }: Schedule) {
  const losses = ["the schedule, and with it all further backups", spec.copyTo && `the stored password of ${spec.copyTo}`];
  openDialog(
    <ConfirmLoss title={`Delete the schedule ${name}?`} submit="Delete" losses={losses} command={command("kctl", "delete", "schedule", name)}
      onSubmit={async () => { await call("deleteSchedule", { name }); }}>
      <p>Its backups stay in {spec.to}. A new schedule with this directory can restore them, and so can kctl.</p>
    </ConfirmLoss>);
}

/** The VMs of a schedule. Those with a failure come first. */
function ScheduleVms({ of: { name, vms: all } }: { of: Schedule }) {
  const [filter, setFilter] = useState(""), [length, setLength] = useState(ROWS), term = filter.trim().toLowerCase();
  const found = all.filter(({ vm }) => vm.toLowerCase().includes(term))
    .sort((a, b) => Number(b.hasFailed ?? false) - Number(a.hasFailed ?? false) || compare(a.vm, b.vm));
  return (
    <>
      {(all.length > ROWS || filter) && (
        <div class="control search schedule-filter">
          <Search />
          <input type="search" aria-label={`Filter the VMs of ${name}`} placeholder={`Filter ${count(all.length, "VM")}`} value={filter}
            onInput={event => setFilter(event.currentTarget.value)} />
        </div>
      )}
      <Table label={`VMs of ${name}`} rows={found.slice(0, length)} keyOf={series => series.vm}
        columns={[
          { title: "VM", cell: row => <a class="name" href={href("vms", row.vm, ...exists(row) ? ["backups"] : [])}>{row.vm}</a> },
          { title: "State", kind: "text", cell: series => <><BackupState of={series.state} /><Failures of={series} /></> },
          { title: "Last backup", cell: ({ latest }) => latest ? <Time of={latest} /> : "None" },
          { title: "Backups", kind: "number", cell: ({ latest, backups, totalBytes }) => latest && `${backups} · ${size(totalBytes)}` },
        ]}
        actions={series => <>
          <BackUpButton schedule={name} series={series} /><DeleteButton schedule={name} series={series} />
          <RestoreButton schedule={name} series={series} />
        </>}
        empty={<Empty title={term ? "No VM has this name" : "This schedule has no VMs yet"} />} />
      {found.length > length && <div class="buttons"><Button onClick={() => setLength(length + MORE_ROWS)}>Show more of {found.length}</Button></div>}
    </>
  );
}

function ScheduleCard({ of: schedule }: { of: Schedule }) {
  const { name, spec, state, lastSuccess, lastCopy } = schedule, failed = schedule.vms.filter(vm => vm.hasFailed).length;
  const spaceOf = (all: Schedule["vms"]) => all.reduce((sum, series) => sum + series.totalBytes, 0);
  const space = spaceOf(schedule.vms), ofDeleted = spaceOf(schedule.vms.filter(series => series.state === "Deleted"));

  // A user with only some VMs must name them. The daemon lists no others.
  const own = user.value?.vms && schedule.vms.filter(series => series.isScheduled).map(series => series.vm);
  const actions = <>
    {own?.length !== 0 && <Button needs="runSchedule" onClick={() => backUp(name, own)}>Back up {own ? "my VMs" : "all"} now</Button>}
    <Menu label={`More actions for ${name}`} look="button square" items={[
      { label: "Change…", icon: Pencil, needs: "setSchedule", run: () => editSchedule(spec) },
      { label: "Test the directory…", icon: FolderCheck, needs: "testBackupDirectory", run: () => openDialog(<TestDirectory spec={spec} />) },
      { label: "Delete…", icon: Trash2, needs: "deleteSchedule", isDanger: true, isApart: true, run: () => deleteSchedule(schedule) },
    ]} />
  </>;
  return (
    <Card id={`schedule-${name}`} title={name} icon={Archive} actions={actions}>
      <Facts>
        <Fact name="State">
          <div class="schedule-state">
            <BackupState of={state} />
            {failed > 0 ? <span class="warn">Failures for {count(failed, "VM")}</span>
              : state === "Failed" ? <span class="warn">None of its nodes is up</span>
                : lastSuccess && <small>Last success: <Time of={lastSuccess} /></small>}
          </div>
        </Fact>
        <Fact name="Times">{timesOf(schedule)} <small>· Next: {nextOf(schedule)}</small></Fact>
        <Fact name="Directory">{spec.to} <small>on {listOf(spec.nodes ?? [])}</small></Fact>
        <Fact name="Space">{space > 0 && <>{size(space)} {ofDeleted > 0 && <small>· {size(ofDeleted)} of deleted VMs</small>}</>}</Fact>
        {schedule.freeBytes !== undefined && <Fact name="Free space">{size(schedule.freeBytes)}</Fact>}
        <Fact name="Retention">{retentionOf(spec)}</Fact>
        <Fact name="Check">
          {spec.boot ? "Reads all backups, and boots each new one"
            : `Reads all backups ${spec.check ? "after each new one" : "within a week"}`}
        </Fact>
        <Fact name="Offsite copy"
          action={!spec.copyTo &&
            <Button needs="setSchedule" kind="link" onClick={() => editSchedule(spec, true)}>Add an offsite copy</Button>}>
          {spec.copyTo ? <>{spec.copyTo} <small>· {lastCopy ? <>Complete as of <Time of={lastCopy} /></> : "Not complete yet"}</small></> : "None"}
        </Fact>
      </Facts>
      <ScheduleVms of={schedule} />
    </Card>
  );
}

/** Names the VMs that no schedule backs up. */
function Uncovered() {
  const names = vms.value.filter(vm => vm.backup?.schedules.length === 0).map(vm => vm.name), shown = names.slice(0, ROWS);
  return names.length === 0 ? null : (
    <Warning>
      <p id="uncovered">
        No schedule backs up {shown.map((name, i) => <span key={name}>{i > 0 && ", "}<Link page="vms" name={name} /></span>)}
        {names.length > shown.length && ` and ${names.length - shown.length} more`}.
      </p>
    </Warning>
  );
}

export function Backups() {
  const answer = useQuery("listSchedules", {});
  const add = <Button needs="createSchedule" kind="primary" icon={Plus} onClick={() => editSchedule()}>Add schedule</Button>;
  return (
    <>
      <SectionTitle>{Boolean(answer.value?.length) && add}</SectionTitle>
      <Loaded answer={answer}>
        {schedules => schedules.length === 0 ? (
          <div class="card">
            <Empty icon={Archive} title="No backup schedules" action={add}>A schedule backs up every VM each night to another disk or a NAS.</Empty>
          </div>
        ) : <><Uncovered />{schedules.map(schedule => <ScheduleCard key={schedule.name} of={schedule} />)}</>}
      </Loaded>
    </>
  );
}
