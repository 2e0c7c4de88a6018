import { HardDrive } from "lucide-preact";
import { call, follow, type Report } from "../../api/client";
import { addressOf } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema, Vm } from "../../api/types";
import { may } from "../../api/user";
import { State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Row, Select, SizeField, Switch, TextField, useEdit, useForm, type Bound } from "../../kit/Form";
import { command, parseSize, size, sizeOf, sizeText } from "../../kit/format";
import { Card, Empty, Incomplete, Loaded } from "../../kit/Layout";
import { notify, notifyError } from "../../kit/notices";
import { Table } from "../../kit/Table";
import { StorageSelect } from "./StorageSelect";

export type Disk = Schema<"DiskInfo">;

const REMARKS: Record<string, string> = {
  Waiting: "The VM gets it at its next start",
  Detaching: "The VM keeps it until it stops, at the latest",
};

export const usageOf = (disk: Disk) =>
  [`${sizeOf(disk.usedBytes, disk.sizeBytes)} used`, disk.storageName && `storage ${disk.storageName}`].filter(Boolean).join(", ");

export const DiskName = ({ isDetached, ...field }: Bound<string> & { isDetached: boolean }) => (
  <TextField label="Name in the guest" placeholder={isDetached ? "Its former name" : "disk1, disk2 …"}
    error={field.value.trim().length > 20 && "Use at most 20 characters."} {...field} />
);

/** Names the former settings that a detached disk has not got again. */
export function reportAttached({ name, warnings }: Disk) {
  if (warnings) notify(`${name} was attached`, warnings);
}

function AttachDisk({ vm }: { vm: Vm }) {
  const detached = useQuery("listDisks", {}).value?.disks.filter(disk => !disk.vm && disk.node === vm.node) ?? [];
  const { values, field } = useForm({ from: "", name: "", size: "", storage: "" });
  const source = values.from ? { from: values.from } : { sizeBytes: parseSize(values.size), storageName: values.storage || undefined };
  const request = { name: values.name || undefined, ...source };
  const send = (dryRun: boolean) => call("attachDisk", { name: addressOf(vm), dryRun }, request);
  const options = [{ value: "", label: "A new one" }, ...detached.map(d => ({ value: d.name, label: `${d.name}, ${size(d.sizeBytes)}, with its data` }))];
  const attach = async () => { const disk = await send(false); if (values.from) reportAttached(disk); };
  return (
    <Dialog title={`Attach a disk to ${vm.name}`} submit="Attach" onSubmit={attach}
      dryRun={!values.from && { request, send: () => send(true) }}>
      <Row><Select label="Disk" options={options} {...field("from")} /><DiskName isDetached={!!values.from} {...field("name")} /></Row>
      {!values.from && (
        <Row>
          <SizeField label="Size" required autofocus {...field("size")} />
          <StorageSelect node={vm.node} otherwise="That of the VM" {...field("storage")} />
        </Row>
      )}
    </Dialog>
  );
}

function ResizeDisk({ vm, disk }: { vm: Vm; disk: Disk }) {
  const { field, changes, isChanged } = useEdit({ size: sizeText(disk.sizeBytes) }, values => ({ sizeBytes: parseSize(values.size) }));
  const send = (dryRun: boolean) => call("setDisk", { name: addressOf(vm), disk: disk.name, dryRun }, changes);

  async function resize() {
    const { reason } = await send(false);
    notify(`${disk.name} was resized`, reason ? [reason] : []);
  }

  return (
    <Dialog title={`Resize ${disk.name}`} submit="Resize" disabled={!isChanged} onSubmit={resize}
      dryRun={{ request: changes, send: () => send(true) }}>
      <SizeField label="Size" required hint="A disk can only grow. Then resize the file system in the guest." {...field("size")} />
    </Dialog>
  );
}

function MoveDisk({ vm, disk }: { vm: Vm; disk: Disk }) {
  const storages = useQuery("listStorages", {}).value?.storages ?? [], { values, field } = useForm({ storage: "" });
  const options = storages.filter(one => one.node === vm.node && one.name !== (disk.storageName ?? "default"))
    .map(({ name, space }) => ({ value: name, label: `${name} · ${space ? `${size(space.freeBytes)} free` : "not readable"}` }));
  const storageName = values.storage || (options[0]?.value ?? "");

  async function move(report: Report) {
    await follow(report, "moveDisk", { name: addressOf(vm), disk: disk.name }, { storageName });
    notify(`${disk.name} was moved to the storage ${storageName}`);
  }

  return (
    <Dialog title={`Move ${disk.name}`} submit="Move" disabled={!storageName} onSubmit={move} outcome="The VM keeps running."
      command={storageName && command("kctl", "move", "disk", vm.name, disk.name, "--storage", storageName)}>
      {options.length > 0
        ? <Select label="Storage" options={options} {...field("storage")} value={storageName} hint="Its snapshots stay where they are." />
        : <p>{vm.node} has no other storage. The section storage of /etc/kcore/kcored.yaml gives names to further directories.</p>}
    </Dialog>
  );
}

const BackupSwitch = ({ vm, disk }: { vm: Vm; disk: Disk }) => disk.readOnly ? null : (
  <Switch label={`Backups and snapshots have ${disk.name}`} name={`backup-${disk.name}`} value={disk.backup !== false}
    disabled={!may("setDisk")}
    onChange={backup => void call("setDisk", { name: addressOf(vm), disk: disk.name }, { backup }).catch(notifyError)} />
);

function DetachDisk({ vm, disk }: { vm: Vm; disk: Disk }) {
  async function detach() {
    const left = await call("detachDisk", { name: addressOf(vm), disk: disk.name });
    if (left.state === "Lost") notify(`${disk.name} was detached`, [`its file is missing on ${disk.node}`]);
  }

  return (
    <Dialog title={`Detach ${disk.name} from ${vm.name}?`} submit="Detach" onSubmit={detach}>
      <p>First unmount it in the guest.</p>
      {disk.readOnly && disk.backup === false ? <p>The backup stays as it is.</p>
        : <p>The disk is kept on {disk.node} with its data. Under Storage, you can attach it again or delete it.</p>}
    </Dialog>
  );
}

/** The disks of a VM besides the one from which it boots. */
export function DataDisks({ vm }: { vm: Vm }) {
  const answer = useQuery("listDisks", { vm: addressOf(vm) });
  return (
    <Card id="disks" title="Data disks" icon={HardDrive}
      actions={<Button needs="attachDisk" onClick={() => openDialog(<AttachDisk vm={vm} />)}>Attach a disk</Button>}>
      <Loaded answer={answer}>
        {({ disks, missing }) => <>
          <Incomplete missing={missing} />
          <Table label="Data disks" rows={disks.filter(disk => disk.name !== "disk0")} keyOf={disk => disk.name}
            columns={[
              { title: "Disk", cell: disk => <>{disk.name}{!REMARKS[disk.state] && <div><small>/dev/disk/by-id/virtio-{disk.name}</small></div>}</> },
              { title: "Size", cell: disk => disk.readOnly ? <>{size(disk.sizeBytes)}<small>Read-only</small></> : usageOf(disk) },
              { title: "In backups", cell: disk => <BackupSwitch vm={vm} disk={disk} /> },
              {
                title: "State", kind: "text",
                cell: ({ state, reason }) => <><State of={state} />{REMARKS[state] && <div><small>{REMARKS[state]}{reason && `: ${reason}`}</small></div>}</>,
              },
            ]}
            actions={disk => disk.state !== "Detaching" && <>
              {!disk.readOnly && <>
                <Button needs="setDisk" label={`Resize ${disk.name}`}
                  onClick={() => openDialog(<ResizeDisk vm={vm} disk={disk} />)}>Resize</Button>
                <Button needs="moveDisk" label={`Move ${disk.name}`}
                  onClick={() => openDialog(<MoveDisk vm={vm} disk={disk} />)}>Move</Button>
              </>}
              <Button needs="detachDisk" label={`Detach ${disk.name}`} onClick={() => openDialog(<DetachDisk vm={vm} disk={disk} />)}>Detach</Button>
            </>}
            empty={missing.length === 0 && <Empty title="No data disks">A data disk keeps its data when you detach it, and fits into another VM.</Empty>} />
        </>}
      </Loaded>
    </Card>
  );
}
