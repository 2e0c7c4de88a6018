// The dialogs that ask for another name of a VM.

import { call, follow, type Report } from "../../api/client";
import { addressOf } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Vm } from "../../api/types";
import { Dialog } from "../../kit/Dialog";
import { Checkbox, Select, TextField, useForm } from "../../kit/Form";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";
import { StorageSelect } from "../storage/StorageSelect";
import { useNodeChoices } from "./nodeChoices";

export const CLONE_RISKS = "A static address in the guest is copied too. Where Kcore expects one in a LAN, "
  + "the clone starts disconnected or stays off. A clone that starts runs the same services and jobs as the VM, "
  + "within the limits of its firewall groups.";

export function CloneVm({ vm }: { vm: Vm }) {
  const snapshots = useQuery("getVm", { name: addressOf(vm) }).value?.snapshots ?? [], nodes = useNodeChoices();
  const { values, field } = useForm({ name: `${vm.name}-clone`, snapshot: "", targetNode: "", storage: "", start: true });

  async function clone(report: Report) {
    const { name, snapshot, targetNode, storage, start } = values;
    const request = {
      name, snapshot: snapshot || undefined, targetNode: targetNode || undefined, stopped: !start || undefined,
      settings: storage ? { name, storageName: storage } : undefined,
    };
    notify(`${name} was created`, (await follow(report, "copyVm", { name: addressOf(vm) }, request)).warnings);
    return href("vms", name);
  }

  return (
    <Dialog title={`Clone ${vm.name}`} submit="Clone" onSubmit={clone}>
      <p>The clone gets the disks and settings of the VM, and MACs of its own. It has no high availability.</p>
      <p>{CLONE_RISKS}</p>
      <TextField label="Name of the clone" required {...field("name")} />
      {snapshots.length > 0 && (
        <Select label="Disks" {...field("snapshot")}
          options={[{ value: "", label: "As they are now" }, ...snapshots.map(({ name }) => ({ value: name, label: `As in the snapshot ${name}` }))]} />
      )}
      <Select label="Node" {...field("targetNode")} options={[
        { value: "", label: vm.apart ? `Apart from ${vm.name}, if possible` : `That of ${vm.name}` },
        ...nodes.filter(node => Boolean(vm.apart) || node.value !== vm.node),
      ]} />
      <StorageSelect node={values.targetNode || vm.node} otherwise={`That of ${vm.name}`} {...field("storage")} />
      <Checkbox label="Start the clone" {...field("start")} />
    </Dialog>
  );
}

export function RenameVm({ vm }: { vm: Vm }) {
  const { values: { name }, field } = useForm({ name: vm.name });

  async function rename() {
    if (name === vm.name) return undefined;
    const receipt = await call("renameVm", { name: addressOf(vm) }, { name });
    notify(`${vm.name} is now ${receipt.vm.name}`, receipt.warnings);
    return href("vms", receipt.vm.name);
  }

  return (
    <Dialog title={`Rename ${vm.name}`} submit="Rename" onSubmit={rename}>
      <TextField label="New name" required hint="The VM must be stopped. Its firewall groups, forwarded ports and backups follow it." {...field("name")} />
    </Dialog>
  );
}
