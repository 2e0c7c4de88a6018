// The settings of a VM, and the dialogs that change them.

import { Cpu, Tag } from "lucide-preact";
import { call, follow, get, type Report } from "../../api/client";
import { addressOf, vms } from "../../api/cluster";
import type { Schema, Vm } from "../../api/types";
import { may, user } from "../../api/user";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Checkbox, MemoryField, More, Row, Select, SizeField, TextArea, TextField, changesOf, useEdit } from "../../kit/Form";
import { count, parseSize, size, sizeOf, sizeText, words } from "../../kit/format";
import { Card, Columns, Fact, Facts, Time } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { DataDisks } from "../storage/DataDisks";
import { DeviceModels } from "./DeviceModels";
import { VmDevices } from "./Devices";
import { ImageField, imageIn, shownImage } from "./ImageField";
import { Labels } from "./Labels";
import { APART, keysIn } from "./newVm";
import { capacityOf, isOn, labelsOf, parseLabels } from "./vm";

interface Props { vm: Vm; detail: Schema<"VmDetail"> }

const RESTARTS = [
  { value: "on-failure", label: "After a crash" }, { value: "always", label: "Always, also if the guest powers off" }, { value: "never", label: "Never" },
];

const shutdownTimeoutOf = (detail: Props["detail"]) => detail.spec?.shutdownTimeoutSeconds ?? 90;

/** A request replaces a whole list, so a dialog applies its changes to the list as it is now. */
const specNow = async (vm: Vm) => (await get("getVm", { name: addressOf(vm) })).spec;

async function change(vm: Vm, request: Schema<"SetVmRequest">) {
  notify(`${vm.name} was changed`, (await call("setVm", { name: addressOf(vm) }, request)).warnings);
}

function ChangeHardware({ vm, detail }: Props) {
  const present = {
    cpu: `${vm.cpu}`, memory: sizeText(vm.memoryBytes), disk: sizeText(vm.diskBytes), restart: detail.restart, after: detail.spec?.after ?? "",
    shutdown: `${shutdownTimeoutOf(detail)}`, cpuType: detail.spec?.cpuType ?? "", bootDisk: detail.spec?.hardware?.bootDisk ?? "disk0",
    apart: detail.spec?.apart ?? "", afterTimeout: `${detail.spec?.afterTimeoutSeconds ?? ""}`, machine: "",
  };
  const { values: { after }, field, changes, isChanged } = useEdit(present, values => ({
    cpu: Number(values.cpu), memoryBytes: parseSize(values.memory), storageSizeBytes: parseSize(values.disk),
    restart: values.restart, after: values.after, shutdownTimeoutSeconds: Number(values.shutdown),
    cpuType: values.cpuType || "common", bootDisk: values.bootDisk, apart: values.apart,
    afterTimeoutSeconds: Number(values.afterTimeout) || undefined, machine: values.machine || undefined,
  }));
  const resizes = Boolean(changes.cpu ?? changes.memoryBytes ?? changes.storageSizeBytes);
  return (
    <Dialog title={`Hardware of ${vm.name}`} submit="Change" disabled={!isChanged} onSubmit={() => change(vm, changes)}
      dryRun={resizes && { request: changes, send: () => call("setVm", { name: addressOf(vm), dryRun: true }, changes) }}
      outcome={isOn(vm) && "vCPUs and memory change at the next start."}>
      <Row>
        <TextField label="vCPU" type="number" min={1} required {...field("cpu")} />
        <MemoryField {...field("memory")} />
        <SizeField label="Disk" required hint="It can only grow." {...field("disk")} />
      </Row>
      <TextField label="CPU type" placeholder="common" suggestions={["common", "host"]} {...field("cpuType")}
        hint="“common” has the features that all nodes share, and “host” all of its node. A model of QEMU works too." />
      {detail.spec?.hardware && user.value?.role === "admin" && (
        <Select label="Boot from" options={detail.disks.map(disk => disk.name ?? "disk0")} hint="The VM must be stopped."
          {...field("bootDisk")} />
      )}
      <Select label="Start again by itself" options={RESTARTS} {...field("restart")} />
      <TextField label="Start after" placeholder="No other VM" hint="Each start waits until this VM answers a ping." {...field("after")}
        suggestions={vms.value.map(other => other.name).filter(name => name !== vm.name)} />
      {after && <TextField label="Wait for it at most, in seconds" type="number" min={1} {...field("afterTimeout")} />}
      <TextField {...APART} {...field("apart")} />
      <TextField label="Shutdown timeout in seconds" type="number" min={1} max={1500} required {...field("shutdown")}
        hint="A guest that needs longer is switched off, also when its host shuts down." />
      <More summary="Machine type">
        <TextField label="Machine type of QEMU" placeholder="Unchanged" suggestions={["newest"]} hint="It counts from the next start."
          {...field("machine")} />
      </More>
    </Dialog>
  );
}

function ChangeIsos({ vm, detail: { spec } }: Props) {
  const { isos = [], boot = "disk", os } = spec ?? {}, [one, two] = isos;
  const present = {
    first: shownImage(one?.image), firstSum: one?.sha256 ?? "", second: shownImage(two?.image), secondSum: two?.sha256 ?? "",
    bootsIso: boot === "iso",
  };
  const { field, changes, isChanged } = useEdit(present, ({ first, firstSum, second, secondSum, bootsIso }) =>
    ({ first: imageIn(first, firstSum), second: imageIn(second, secondSum), boot: bootsIso ? "iso" : "disk" }));

  async function save(report: Report) {
    // A file that moves to the other drive keeps the credentials that its field does not show.
    const drives = [changes.first, changes.second]
      .map(iso => iso && { ...iso, ...isos.find(old => shownImage(old.image) === iso.image && old.sha256 === iso.sha256) });
    const wanted = drives.filter(iso => iso !== undefined);

    // A download can take long. As a task of its own, it shows its progress.
    for (const iso of wanted.filter(({ image, sha256 }) => sha256 && may("pullImage") && !isos.some(old => old.image === image))) {
      await follow(report, "pullImage", {}, { ...iso, targetNode: vm.node });
    }

    const now = wanted.length > 0 ? (await specNow(vm))?.isos ?? [] : undefined;
    await change(vm, { isos: now && drives.flatMap((iso, i) => iso ?? now[i] ?? []).filter(iso => iso.image), boot: changes.boot });
  }

  return (
    <Dialog title={`ISO files of ${vm.name}`} submit="Change" disabled={!isChanged} onSubmit={save}>
      <p>{os ? "The guest sees a change at once. To eject a file, clear its field." : "The VM gets its CD drives and a VNC console at its next start."}</p>
      <ImageField label="First CD drive" kind="iso" image={field("first")} checksum={field("firstSum")} />
      <ImageField label="Second CD drive" kind="iso" image={field("second")} checksum={field("secondSum")} />
      <Checkbox label="Boot from the CD drives" hint="Otherwise the VM tries its disk first." {...field("bootsIso")} />
    </Dialog>
  );
}

export const changeIsos = async (vm: Vm) => openDialog(<ChangeIsos vm={vm} detail={await get("getVm", { name: addressOf(vm) })} />);

function ChangeNotes({ vm }: { vm: Vm }) {
  const { field, changes, isChanged } = useEdit({ description: vm.description ?? "", labels: labelsOf(vm).join(" ") }, values => {
    const labels = parseLabels(words(values.labels)), before = vm.labels ?? {};
    return {
      description: values.description, labels: changesOf(before, labels) as typeof labels,
      removeLabels: Object.keys(before).filter(key => !Object.hasOwn(labels, key)),
    };
  });
  const save = () => change(vm, changes);
  return (
    <Dialog title={`Description and labels of ${vm.name}`} submit="Change" disabled={!isChanged} onSubmit={save}>
      <TextField label="Description" {...field("description")} />
      <TextField label="Labels" placeholder="env=prod team=web" {...field("labels")} />
    </Dialog>
  );
}

export function ChangeLogin({ vm, detail }: Props) {
  const before = detail.spec?.sshKeys ?? [];
  const { field, changes: { keys, password }, isChanged } =
    useEdit({ keys: before.join("\n"), password: "" }, (values, typed) => ({ keys: keysIn(values.keys), password: typed.password }));

  async function save() {
    if (!keys) return change(vm, { password });
    const kept = (await specNow(vm))?.sshKeys?.filter(key => keys.includes(key) || !before.includes(key)) ?? [];
    return change(vm, { sshKeys: [...new Set([...kept, ...keys.filter(key => !before.includes(key))])], password });
  }

  return (
    <Dialog title={`Keys and password of ${vm.name}`} submit="Change" disabled={!isChanged} onSubmit={save}
      outcome="The guest gets the changes at its next start.">
      <TextArea label="Public SSH keys" placeholder="ssh-ed25519 …" hint="One in each line. They replace all keys of the user of the image."
        {...field("keys")} />
      <TextField label="Password for the console" type="password" autocomplete="new-password" placeholder="Unchanged" {...field("password")} />
    </Dialog>
  );
}

const Later = ({ now, later }: { now: string; later: string }) => <>{now}{now !== later && <span class="warn"> ({later} after a restart)</span>}</>;

export function Hardware({ vm, detail }: Props) {
  const edit = (what: string, run: () => unknown) => <Button needs="setVm" kind="link" label={`Change ${what}`} onClick={run}>Change</Button>;
  const now = capacityOf(vm), [boot] = detail.disks, { isos = [], after, firmware, sshKeys = [] } = detail.spec ?? {};
  const eject = <Button needs="setVm" kind="link" onClick={() => change(vm, { isos: [] })}>Eject</Button>;
  return (
    <>
      <Columns>
        <Card id="hardware" title="Hardware" icon={Cpu} actions={edit("the hardware", () => openDialog(<ChangeHardware vm={vm} detail={detail} />))}>
          <Facts>
            <Fact name="vCPU"><Later now={`${now.cpu}`} later={`${vm.cpu}`} />{detail.cpuType && `, ${detail.cpuType}`}</Fact>
            <Fact name="Memory"><Later now={size(now.memoryBytes)} later={size(vm.memoryBytes)} /></Fact>
            <Fact name="Boot disk">{boot && `${sizeOf(boot.usedBytes, boot.sizeBytes)} used${boot.image ? `, from ${boot.image}` : ""}`}</Fact>
            <Fact name="Storage">{boot && (boot.storageName ?? "default")}</Fact>
            <Fact name="CD drives" action={<>{isos.length > 0 && eject}{edit("the ISO files", () => changeIsos(vm))}</>}>
              {isos.map(iso => shownImage(iso.image)).join(", ") || "Empty"}
            </Fact>
            <DeviceModels vm={vm} detail={detail} />
            <Fact name="Firmware">{firmware}</Fact>
            <Fact name="Hypervisor">{detail.hypervisor}</Fact>
            <Fact name="Starts again">{RESTARTS.find(way => way.value === detail.restart)?.label}</Fact>
            <Fact name="Starts after">{after}</Fact>
            <Fact name="Kept apart as">{detail.spec?.apart}</Fact>
            <Fact name="Shutdown timeout">{`${shutdownTimeoutOf(detail)} s`}</Fact>
          </Facts>
        </Card>
        <Card id="notes" title="About" icon={Tag} actions={edit("description and labels", () => openDialog(<ChangeNotes vm={vm} />))}>
          <Facts>
            <Fact name="Description">{vm.description ?? "None"}</Fact>
            <Fact name="Labels">{vm.labels ? <Labels of={vm} /> : "None"}</Fact>
            <Fact name="Login" action={edit("keys or password", () => openDialog(<ChangeLogin vm={vm} detail={detail} />))}>
              {count(sshKeys.length, "SSH key")}
            </Fact>
            <Fact name="Created"><Time of={detail.createdAt} /></Fact>
            <Fact name="UUID">{detail.uuid}</Fact>
          </Facts>
        </Card>
      </Columns>
      <DataDisks vm={vm} />
      <VmDevices vm={vm} devices={detail.devices} />
    </>
  );
}
