// The dialog that restores a VM, or one of its disks, from one of its backups.

import { useState } from "preact/hooks";
import { follow, type Refusal, type Report } from "../../api/client";
import { networks, servers, vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema, Vm } from "../../api/types";
import { may } from "../../api/user";
import { Dialog, openDialog, useClose } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Checkbox, More, Radios, Row, Select, TextField, useForm } from "../../kit/Form";
import { ago, command, moment, size } from "../../kit/format";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";
import { StorageSelect } from "../storage/StorageSelect";
import { CLONE_RISKS } from "../vms/CloneVm";
import { failOver } from "../vms/HighAvailability";
import { useNodeChoices } from "../vms/nodeChoices";
import { seriesOf, type LatestBackup } from "../vms/vm";
import { useBackups } from "./useBackups";

type Request = Schema<"RestoreBackupRequest">;

const labelOf = ({ time, bytes, damage }: Schema<"SingleBackup">) => `${moment(time)} · ${size(bytes)}${damage ? " · damaged" : ""}`;

const choiceOf = ({ schedule: { name }, latest }: LatestBackup) =>
  ({ value: name, label: `${name} · ${latest ? moment(latest) : "unreachable"}` });

/** The ways to restore a VM. The first one is preselected, and never overwrites a disk. */
function waysOf(vm: Vm | undefined, hasDisks: boolean) {
  const isLost = vm?.state === "Unknown";
  return [
    isLost && { value: "lost", label: "The VM itself, on another node", hint: "It keeps its name and its addresses, but not its snapshots." },
    vm ? { value: "new", label: "A clone beside the VM", hint: `${vm.name} stays as it is. ${CLONE_RISKS}` }
      : { value: "new", label: "The whole VM", hint: "With its old name, the VM returns with its addresses, if they are free." },
    vm && !isLost && { value: "replace", label: "Replace the disks of the VM", hint: "Its present disks become a snapshot, so you can undo this." },
    hasDisks && { value: "disk", label: "One disk, to fetch files", hint: "It is attached read-only to a VM." },
  ].flatMap(way => way || []);
}

function commandOf(schedule: string, request: Request) {
  const option = (name: string, value: string | undefined) => value ? [name, value] : [];
  return command(
    "kctl", "restore", request.disk ? "disk" : "vm", request.vm, "--schedule", schedule, ...option("--backup", request.backup), ...option("--as", request.as),
    ...option("--disk", request.disk), ...option("--attach-to", request.attachTo), ...option("--target-node", request.targetNode),
    ...option("--network", request.network), ...option("--limit", request.limit), request.stopped && "--stopped", request.replace && "--replace",
    request.force && "--force", request.otherMachine && "--other-machine", request.ownerIsOff && "--owner-is-off",
    request.readOnly && "--read-only", ...option("--storage", request.storageName));
}

function Restore({ schedule: first, name, backup: preselected }: { schedule: string; name: string; backup: string }) {
  const { values: { schedule }, field: source } = useForm({ schedule: first });
  const all = seriesOf(useQuery("listSchedules", {}).value ?? [], name).filter(series => series.latest ?? series.unreachable);

  // The restore itself changes the list of VMs, which must not change the form.
  const [vm] = useState(() => vms.value.find(one => one.name === name)), { value: backups, error } = useBackups(schedule, name), close = useClose();
  const initial = {
    backup: preselected, how: vm?.state === "Unknown" ? "lost" : "new", as: vm ? `${name}-restored` : name.replace(".", "-"),
    targetNode: "", storage: "", network: "", limit: "",

    // A VM that is off would boot with two file systems of the same UUID.
    disk: "", attachTo: vm?.state === "Running" ? name : "", ownerIsOff: false, otherMachine: false, stopped: false,
    readOnly: false,
  };
  const { values, field } = useForm(initial);
  const backup = backups?.find(one => one.name === values.backup) ?? backups?.find(one => !one.damage) ?? backups?.[0], disks = backup?.disks ?? [];
  const { how } = values, disk = disks.includes(values.disk) ? values.disk : disks[0], creates = how === "new" || how === "lost", nodes = useNodeChoices();
  const since = backup ? `${moment(backup.time)}, ${ago(backup.time)}` : "its latest backup";

  const common = { vm: name, backup: backup?.name, limit: values.limit || undefined }, stopped = values.stopped || undefined;
  const placed = {
    ...common, stopped, targetNode: values.targetNode || undefined, network: values.network || undefined,
    storageName: values.storage || undefined,
  };
  const request: Request = how === "disk" ? { ...common, disk, attachTo: values.attachTo, readOnly: values.readOnly || undefined }
    : how === "replace" ? { ...common, stopped, replace: true, force: true, otherMachine: values.otherMachine || undefined }
      : how === "lost" ? { ...placed, ownerIsOff: values.ownerIsOff } : { ...placed, as: values.as === name ? undefined : values.as };

  async function restore(report: Report) {
    const target = request.attachTo ?? request.as ?? name, { warnings } = await follow(report, "restoreBackup", { name: schedule }, request);
    notify(request.disk ? `The disk ${request.disk} of ${name} was attached to ${target}` : `${target} was restored`, warnings);
    return request.disk ? href("vms", target, "hardware") : href("vms", target);
  }

  // The other suggestions of the daemon are restores, which this dialog offers itself.
  function remedy({ problem: { action } }: Refusal) {
    if (action?.operation !== "failOverVm" || !may("failOverVm")) return action?.declares ? null : undefined;
    return { label: "Fail over to the replica", run: () => { close(); failOver(name); } };
  }

  return (
    <Dialog title={`Restore ${name}`} submit="Restore" isDanger={how === "replace"} disabled={!backups && !error} onSubmit={restore} remedy={remedy}
      command={commandOf(schedule, request)}>
      {all.some(one => one.schedule.name !== first) && <Select label="Schedule" options={all.map(choiceOf)} {...source("schedule")} />}
      {error ? <Warning>The backups cannot be listed, so you can only try the latest one: {error.message}</Warning> : (
        <Select label="Backup" {...field("backup")} value={backup?.name ?? ""} hint={backup?.damage ?? `From the backup schedule “${schedule}”`}
          options={backups?.map(one => ({ value: one.name, label: labelOf(one) })) ?? [{ value: "", label: "Loading…" }]} />
      )}
      <Radios label="What to restore" options={waysOf(vm, disks.length > 0 && vms.value.length > 0)} {...field("how")} />
      {how === "new" && <TextField label="Name of the restored VM" required {...field("as")} />}
      {how === "lost" && <>
        <Warning>{name} returns to its state of {since}. <b>All later changes are lost.</b> If {vm?.node} returns, it keeps the old disks.</Warning>
        <Checkbox label={`The host ${vm?.node} is switched off`} required {...field("ownerIsOff")}
          hint="Switch it off or pull its cables first. Otherwise the VM would run twice." />
      </>}
      {how === "replace" && <Warning>{name} is shut down when the backup has arrived, and returns to its state of {since}.</Warning>}
      {how === "disk" && <>
        <Row>
          <Select label="Disk" options={disks} {...field("disk")} value={disk ?? ""} />
          <Select label="Attach it to" required {...field("attachTo")}
            options={[{ value: "", label: "Choose a VM" }, ...new Set(vms.value.filter(one => one.state !== "Unknown").map(one => one.name))]} />
        </Row>
        <Checkbox label="Read it in the backup, without a copy" {...field("readOnly")}
          hint="The node of the VM must reach the backups. They are not pruned until you detach the disk." />
        <Warning>Detach the disk before the guest boots again, because its file systems have the UUIDs of the original.</Warning>
      </>}
      {creates && servers.value.length > 1 && (
        <Select label="Node" options={[{ value: "", label: "A node that has the backups" }, ...nodes]} {...field("targetNode")} />
      )}
      {how !== "disk" && <Checkbox label="Leave the VM stopped" hint="Otherwise it starts if it was running at its backup." {...field("stopped")} />}
      {creates && <StorageSelect node={values.targetNode} otherwise="As in the backup" {...field("storage")} />}
      <More summary={creates ? "Network, limit" : how === "replace" ? "Another machine, limit" : "Limit"}>
        {creates && (
          <Select label="Network" {...field("network")}
            options={[{ value: "", label: "As in the backup" }, ...new Set(networks.value.map(one => one.name))]} />
        )}
        {how === "replace" && <Checkbox label="Also accept the backup of another machine that had this name" {...field("otherMachine")} />}
        <TextField label="Limit for the transfer" placeholder="None, or such as 100M" {...field("limit")} />
      </More>
    </Dialog>
  );
}

/** @param backup The name of a backup. Without it, the latest intact one is preselected. */
export const restoreVm = (schedule: string, vm: string, backup = "") => openDialog(<Restore schedule={schedule} name={vm} backup={backup} />);
