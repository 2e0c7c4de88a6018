// The controller of the boot disk and the models of the NICs.

import { call } from "../../api/client";
import { addressOf } from "../../api/cluster";
import type { Schema, Vm } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Select, useEdit } from "../../kit/Form";
import { Fact } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { isOn } from "./vm";

interface Props { vm: Vm; detail: Schema<"VmDetail"> }

const CONTROLLERS = ["virtio-blk", "virtio-scsi", "ahci"];
const IMPORTED_CONTROLLERS = [...CONTROLLERS, "ide", "lsi", "lsi53c810", "megasas", "pvscsi", "mptsas"];
const NICS = ["virtio", "e1000e", "e1000", "rtl8139", "vmxnet3", "pcnet", "ne2k_pci"];

const optionsOf = (models: string[]) => models.map(value => ({ value, label: value === "ahci" ? "ahci (SATA)" : value }));

/** The daemon omits the models that follow from the operating system. */
function modelsOf({ spec, nics }: Props["detail"]) {
  const { os, hardware, controller } = spec ?? {}, usualNic = os === "windows" ? "e1000e" : os === "other" ? "e1000" : "virtio";
  const imported = hardware?.disks?.find(disk => disk.name === (hardware.bootDisk ?? "disk0"));
  return {
    controller: imported?.controller ?? controller ?? (hardware || usualNic === "virtio" ? "virtio-blk" : "ahci"),
    nics: nics.filter(nic => nic.state !== "Detaching").map((nic, i) => ({ ...nic, model: spec?.nics?.[i]?.model ?? usualNic })),
  };
}

function ChangeModels({ vm, detail }: Props) {
  const { controller, nics } = modelsOf(detail);
  const { hardware } = detail.spec ?? {}, others = hardware?.disks?.filter(disk => disk.name !== (hardware.bootDisk ?? "disk0")) ?? [];
  const present: Record<string, string> = {
    controller, tpm: hardware?.tpm ?? "none", ...Object.fromEntries(nics.map((nic, i) => [`nic${i}`, nic.model])),
    ...Object.fromEntries(others.map((disk, i) => [`disk${i}`, disk.controller ?? "virtio-blk"])),
  };
  const { field, changes, isChanged } = useEdit(present, values => values);

  async function save() {
    const requests: Schema<"SetVmRequest">[] = [
      ...changes.controller ? [{ controller: changes.controller }] : [],
      ...changes.tpm ? [{ tpm: changes.tpm }] : [],
      ...others.map((disk, i) => ({ controller: changes[`disk${i}`], forDisk: disk.name })).filter(request => request.controller),
      ...nics.map((nic, i) => ({ nicModel: changes[`nic${i}`], network: nic.mac })).filter(request => request.nicModel),
    ];
    const warnings: string[] = [];
    for (const request of requests) warnings.push(...(await call("setVm", { name: addressOf(vm) }, request)).warnings);
    notify(`${vm.name} was changed`, warnings);
  }

  return (
    <Dialog title={`Controller and NIC models of ${vm.name}`} submit="Change" disabled={!isChanged} onSubmit={save}
      outcome={isOn(vm) && "Shut the VM down first."}>
      <Select label="Controller of the boot disk" options={optionsOf(detail.spec?.hardware ? IMPORTED_CONTROLLERS : CONTROLLERS)}
        hint="The guest boots only if it has the driver. You can change back." {...field("controller")} />
      {others.map((disk, i) =>
        <Select key={disk.name} label={`Controller of ${disk.name}`} options={optionsOf(IMPORTED_CONTROLLERS)} {...field(`disk${i}`)} />)}
      {hardware && <Select label="TPM" options={["none", "tis", "crb"]} hint="The TPM keeps its state." {...field("tpm")} />}
      {nics.map((nic, i) =>
        <Select key={nic.mac} label={`NIC on ${nic.network}`} hint={nic.mac} options={optionsOf(NICS)} {...field(`nic${i}`)} />)}
    </Dialog>
  );
}

export function DeviceModels(props: Props) {
  const { controller, nics } = modelsOf(props.detail), open = () => openDialog(<ChangeModels {...props} />);
  return (
    <Fact name="Controller, NICs" action={<Button needs="setVm" kind="link" label="Change the models" onClick={open}>Change</Button>}>
      {[controller, ...nics.map(nic => nic.model)].join(", ")}
    </Fact>
  );
}
