import { Camera } from "lucide-preact";
import { call, follow, type Report } from "../../api/client";
import { addressOf } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema, Vm } from "../../api/types";
import { Button } from "../../kit/Button";
import { ConfirmLoss, Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { TextField, useForm } from "../../kit/Form";
import { listOf, moment, size } from "../../kit/format";
import { Card, Empty, Time } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { Table } from "../../kit/Table";
import { isOn } from "./vm";

type Snapshot = Schema<"SnapshotInfo">;
type Detail = Schema<"VmDetail">;

export function TakeSnapshot({ vm }: { vm: Vm }) {
  const { values, field } = useForm({ name: "" });

  async function take(report: Report) {
    const { snapshot, warnings } = await follow(report, "createSnapshot", { name: addressOf(vm) }, { name: values.name || undefined });
    notify(`The snapshot ${snapshot?.name ?? ""} of ${vm.name} was taken`, [
      ...warnings, ...(snapshot?.omittedDisks ?? []).map(disk => `it leaves the disk ${disk} out`),
      ...snapshot?.consistency === "crash" ? ["no guest agent has frozen the files, so it has the disks as after a power cut"] : [],
    ]);
  }

  return (
    <Dialog title={`Take a snapshot of ${vm.name}`} submit="Take the snapshot" onSubmit={take}>
      <TextField label="Name" placeholder="Chosen from the time" {...field("name")} />
      {isOn(vm) && <p>If the guest runs no guest agent, the snapshot has its disks as after a power cut.</p>}
    </Dialog>
  );
}

function RollBack({ vm, detail, snapshot }: { vm: Vm; detail: Detail; snapshot: Snapshot }) {
  const sizes = new Map(snapshot.disks?.map(disk => [disk.name, disk.sizeBytes ?? 0]));
  sizes.set("disk0", snapshot.diskBytes - [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0));
  const shrinking = detail.disks.map(({ name = "disk0", sizeBytes }) => ({ name, now: sizeBytes, then: sizes.get(name) ?? sizeBytes }))
    .filter(d => d.then < d.now);

  async function rollBack(report: Report) {
    const { warnings } = await follow(report, "rollBackVm", { name: addressOf(vm), snapshot: snapshot.name }, { force: true });
    notify(`${vm.name} was rolled back`, warnings);
  }

  return (
    <Dialog title={`Roll ${vm.name} back to ${snapshot.name}?`} submit="Roll back" onSubmit={rollBack}>
      <p>The disks return to their state of {moment(snapshot.createdAt)}. The present state is kept as another snapshot. A running VM restarts.</p>
      {shrinking.map(({ name, now, then }) => <Warning key={name}>The disk {name} shrinks from {size(now)} to {size(then)}.</Warning>)}
    </Dialog>
  );
}

/** Names the disks that a failover has detached. Their names contain the id of the VM. */
function Detached({ vm }: { vm: Vm }) {
  const kept = useQuery("listDisks", {}).value?.disks.filter(disk => !disk.vm && disk.name.split("-").some(part => `vm-${part}` === vm.id)) ?? [];
  return kept.length === 0 ? <p>Snapshots have no replica. After a failover, they stay on the former node.</p> : (
    <p>
      Earlier snapshots and disks of this VM are now <a href="#/disks">detached disks</a>. You can attach them, but cannot roll back to
      them: {listOf(kept.map(disk => `${disk.name} on ${disk.node}`))}.
    </p>
  );
}

export function Snapshots({ vm, detail }: { vm: Vm; detail: Detail }) {
  const report = useQuery("listSnapshots", { vm: addressOf(vm) }).value;
  const left = report?.snapshots.filter(snapshot => snapshot.vm === vm.name && snapshot.node !== vm.node) ?? [];

  // Two nodes can have a snapshot of one name.
  const holderOf = (node: string) => left.length > 0 ? `${vm.name}@${node}` : addressOf(vm);
  const remove = ({ name, node }: Snapshot) => openDialog(
    <ConfirmLoss title={`Delete the snapshot ${name}?`} submit="Delete" losses={["the state of the disks at that time. The VM stays as it is"]}
      onSubmit={async () => { await call("deleteSnapshot", { name: holderOf(node), snapshot: name }); }} />);
  return (
    <Card id="snapshots" title="Snapshots" icon={Camera}
      actions={<Button needs="createSnapshot" onClick={() => openDialog(<TakeSnapshot vm={vm} />)}>Take a snapshot</Button>}>
      <Table label="Snapshots" rows={[...left, ...detail.snapshots ?? []]} keyOf={snapshot => `${snapshot.node}/${snapshot.name}`}
        columns={[
          { title: "Name", value: snapshot => snapshot.name },
          { title: "Taken", cell: snapshot => <Time of={snapshot.createdAt} /> },
          { title: "Node", value: snapshot => snapshot.node },
          { title: "Size", kind: "number", cell: snapshot => size(snapshot.usedBytes) },
        ]}
        actions={snapshot => <>
          {!left.includes(snapshot) && (
            <Button needs="rollBackVm" label={`Roll back to ${snapshot.name}`}
              onClick={() => openDialog(<RollBack vm={vm} detail={detail} snapshot={snapshot} />)}>
              Roll back
            </Button>
          )}
          <Button needs="deleteSnapshot" kind="danger" label={`Delete ${snapshot.name}`} onClick={() => remove(snapshot)}>Delete</Button>
        </>}
        empty={<Empty title="No snapshots">A snapshot keeps the disks as they are now, on the same node. It does not replace a backup.</Empty>} />
      {left.length > 0 && <p>A failover has left snapshots on another node. To roll back to one, first migrate {vm.name} to its node.</p>}
      {report?.missing.map(reason => <Warning key={reason}>The list may be incomplete: {reason}.</Warning>)}
      {detail.copy && <Detached vm={vm} />}
    </Card>
  );
}
