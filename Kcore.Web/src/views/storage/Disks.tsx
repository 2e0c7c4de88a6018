import { HardDrive } from "lucide-preact";
import { Refusal, call } from "../../api/client";
import { vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import { State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { ConfirmLoss, Dialog, openDialog } from "../../kit/Dialog";
import { Select, TextField, useForm } from "../../kit/Form";
import { size } from "../../kit/format";
import { Card, Empty, Incomplete, Link, Loaded } from "../../kit/Layout";
import { List, Table, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { createVm } from "../vms/CreateVm";
import { DiskName, reportAttached, usageOf, type Disk } from "./DataDisks";

const keyOf = (disk: Disk) => `${disk.node} ${disk.vm ?? ""} ${disk.name}`;

const Reason = ({ of }: { of: Disk }) => of.reason ? <div><small>{of.reason}</small></div> : null;

function AttachDetached({ disk }: { disk: Disk }) {
  const names = vms.value.filter(vm => vm.node === disk.node).map(vm => vm.name), { values, field } = useForm({ vm: names[0] ?? "", name: "" });
  if (names.length === 0) return <Dialog title={`${disk.name} cannot be attached`}><p>The disk stays on {disk.node}, which has no VM.</p></Dialog>;

  async function attach() {
    reportAttached(await call("attachDisk", { name: `${values.vm}@${disk.node}` }, { name: values.name || undefined, from: disk.name }));
  }

  return (
    <Dialog title={`Attach ${disk.name}`} submit="Attach" onSubmit={attach}>
      <Select label="Virtual machine" options={names} hint={`The VMs of ${disk.node}, which has the disk.`} {...field("vm")} />
      <DiskName isDetached {...field("name")} />
    </Dialog>
  );
}

function DeleteDetached({ disk }: { disk: Disk }) {
  const { values, field } = useForm({ name: "" });

  async function remove() {
    if (values.name !== disk.name) throw new Refusal({ message: `Nothing was deleted, because the name of the disk is ${disk.name}` });
    await call("deleteKeptDisk", { disk: disk.name, targetNode: disk.node });
  }

  return (
    <ConfirmLoss title={`Delete the disk ${disk.name}?`} submit="Delete" onSubmit={remove}
      losses={[`the disk on ${disk.node} and everything on it (${size(disk.usedBytes)})`]}>
      <TextField label="To confirm, type the name of the disk" required autofocus {...field("name")} />
    </ConfirmLoss>
  );
}

const NODE: Column<Disk> = { title: "Node", value: disk => disk.node, cell: disk => <Link page="nodes" name={disk.node} /> };

const Detached = ({ disks }: { disks: Disk[] }) => disks.length === 0 ? null : (
  <Card id="kept" title="Detached disks" icon={HardDrive}>
    <p>They belong to no VM, because they were detached, or their VM was deleted or has failed over to another node.</p>
    <Table label="Detached disks" rows={disks} keyOf={keyOf} empty={null}
      columns={[{ title: "Disk", kind: "text", cell: disk => <>{disk.name}<Reason of={disk} /></> }, { title: "Size", cell: usageOf }, NODE]}
      actions={disk => <>
        <Button needs="attachDisk" label={`Attach ${disk.name}`} onClick={() => openDialog(<AttachDetached disk={disk} />)}>Attach</Button>
        <Button needs="deleteKeptDisk" kind="danger" label={`Delete ${disk.name}`} onClick={() => openDialog(<DeleteDetached disk={disk} />)}>Delete</Button>
      </>} />
  </Card>
);

const COLUMNS: Column<Disk>[] = [
  { title: "VM", value: disk => disk.vm, cell: disk => <Link page="vms" name={disk.vm ?? ""} /> },
  { title: "Disk", value: disk => disk.name },
  { title: "Size", kind: "number", order: disk => disk.sizeBytes, cell: disk => size(disk.sizeBytes) },
  { title: "Used", kind: "number", order: disk => disk.usedBytes, cell: disk => size(disk.usedBytes) },
  { title: "State", kind: "text", value: disk => disk.state, cell: disk => <><State of={disk.state} /><Reason of={disk} /></> },
  { title: "Storage", value: disk => disk.storageName },
  NODE,
];

/** The disks of all nodes. */
export function Disks() {
  const answer = useQuery("listDisks", {});
  return (
    <>
      <SectionTitle />
      <Loaded answer={answer}>
        {({ disks, missing }) => <>
          <Incomplete missing={missing} />
          <Detached disks={disks.filter(disk => !disk.vm)} />
          <List id="disks" label="Disks" placeholder="Filter by VM, disk or node" columns={COLUMNS} rows={disks.filter(disk => disk.vm)} keyOf={keyOf}
            filters={[{ name: "node", title: "Node", valuesOf: disk => [disk.node] }]}
            empty={
              <Empty icon={HardDrive} title="No VM has a disk" action={<Button needs="createVm" onClick={createVm}>Create VM</Button>}>
                Each VM gets a disk when it is created. Its page can attach further ones.
              </Empty>
            } />
        </>}
      </Loaded>
    </>
  );
}
