import { Check, Folder, ShieldCheck } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { call, follow, type Report } from "../../api/client";
import { networks, servers, servingNode } from "../../api/cluster";
import type { Schema } from "../../api/types";
import { may, user } from "../../api/user";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Checkbox, MemoryField, More, Row, Select, SizeField, SwitchRow, TextArea, TextField, useForm, type Bound } from "../../kit/Form";
import { count, parseSize, words } from "../../kit/format";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";
import { networkChoices } from "../networks/choices";
import { StorageSelect } from "../storage/StorageSelect";
import { UploadTile } from "../storage/UploadTile";
import { obstacleTo } from "./HighAvailability";
import { ImageField, useImages } from "./ImageField";
import { APART, BLANK, OWN, commandOf, requestOf, type NewVm } from "./newVm";
import { ANY_NODE, useNodeChoices } from "./nodeChoices";
import { systemOf } from "./vm";

/** The browser remembers the public keys of each user for the next VM. */
const keysItem = () => `keys of ${user.value?.name ?? ""}`;

/** Windows 11 requires so many GiB. */
const WINDOWS_MEMORY = "4";

const FIRST_SYSTEMS = ["debian", "ubuntu", "fedora", "rocky", "alpine"];

const SYSTEMS = [{ value: "windows", label: "Windows" }, { value: "other", label: "A system without drivers for virtio" }];
const FIRMWARES = [
  { value: "", label: "What the image needs" }, { value: "uefi", label: "UEFI" }, { value: "secure-boot", label: "UEFI with Secure Boot" },
  { value: "secure-boot-off", label: "UEFI with Secure Boot off" }, { value: "bios", label: "BIOS" },
];

type Form = ReturnType<typeof useForm<NewVm>>;

const Tile = ({ choice, value, symbol, title, detail }: {
  choice: Bound<string>; value: string; symbol: ComponentChildren; title: string; detail: string
}) => (
  <label class="tile">
    <input type="radio" name={choice.name} value={value} checked={choice.value === value} onChange={() => choice.onChange(value)} />
    <span class="symbol" aria-hidden="true">{symbol}</span><span>{title}<small>{detail}</small></span><Check />
  </label>
);

function OwnImage({ form: { values, field, set }, isIso, sending }: { form: Form; isIso: boolean; sending: string }) {
  const usual = isIso
    ? [{ value: "", label: "Linux" }]
    : [{ value: "", label: "A cloud image of Linux" }, { value: "linux", label: "Linux, with a VNC console" }];
  const choose = (os: string) => set({ os, ...os === "windows" && values.memory === BLANK.memory ? { memory: WINDOWS_MEMORY } : {} });
  return (
    <>
      <Row>
        <div class="stack">
          {sending ? <TextField label="Image or ISO file" disabled {...field("image")} value={sending} />
            : <ImageField label="Image or ISO file" required image={field("image")} checksum={field("checksum")} />}
        </div>
        <Select label="It contains" options={[...usual, ...SYSTEMS]} {...field("os")} onChange={choose}
          hint={values.os === "windows" && "The TPM for Windows 11 needs the package swtpm on the node."} />
      </Row>
      {isIso && values.os && <ImageField label="Second ISO file, with drivers" kind="iso" image={field("drivers")} checksum={field("driversSum")} />}
    </>
  );
}

function Further({ form: { values, field }, isIso }: { form: Form; isIso: boolean }) {
  const nodes = useNodeChoices();
  return (
    <More summary="Node, address, keep apart, labels, data disks, firmware, cloud-init">
      <Row>
        <Select label="Node" options={[ANY_NODE, ...nodes]} {...field("node")} />
        <TextField label="Address" placeholder="The next free one, or by DHCP" {...field("ip")} />
      </Row>
      <StorageSelect node={values.node} otherwise="The usual directory" {...field("storage")} />
      <TextField {...APART} {...field("apart")} />
      <Row><TextField label="Description" {...field("description")} /><TextField label="Labels" placeholder="env=prod team=web" {...field("labels")} /></Row>
      <Row>
        <TextField label="Sizes of data disks" placeholder="100 1T" hint="A bare number is GiB." {...field("dataDisks")}
          error={words(values.dataDisks).some(text => !parseSize(text)) && "Enter sizes such as 100 or 1T, separated by spaces."} />
        <Select label="Firmware" options={FIRMWARES} {...field("firmware")} />
      </Row>
      {!isIso &&
        <TextArea label="User data for cloud-init" rows={2} placeholder="#cloud-config" hint="It replaces keys and password." {...field("userData")} />}
      <Checkbox label="Start the VM" {...field("start")} />
    </More>
  );
}

/** @param account The user of a system from the catalogue, which has no login of its own. */
function Login({ form: { typed, field }, account }: { form: Form; account: string | undefined }) {
  return (
    <Row>
      <TextArea label="Public SSH keys" rows={2} placeholder="ssh-ed25519 …" required={Boolean(account) && !typed.password}
        hint="From ~/.ssh/id_ed25519.pub, one in each line. This browser remembers them." {...field("keys")} />
      <TextField label="Password for the console" type="password" autocomplete="new-password" {...field("password")}
        hint={account ? `You log in as ${account}, and need a key or a password.` : "Keys and password need cloud-init in the image."} />
    </Row>
  );
}

/** Returns the warnings that the VM would not have with the default sizes. The others, such as on its network, need no question. */
async function checkSizes(request: Schema<"CreateVmRequest">) {
  const dryRun = (body: typeof request) => follow(() => undefined, "createVm", { dryRun: true }, body);
  const { vm, warnings } = await dryRun(request);
  if (warnings.length === 0) return {};
  const usual = await dryRun({
    ...request, cpu: undefined, memoryBytes: undefined, storageSizeBytes: undefined, disks: request.disks?.filter(disk => disk.image),
    targetNode: vm?.vm.node, anyNode: undefined,
  }).catch(() => undefined);
  return { warnings: warnings.filter(text => !usual?.warnings.includes(text)) };
}

function CreateVm({ image }: { image?: string }) {
  const images = useImages(), choices = networkChoices(), [uploaded, setUploaded] = useState<{ name: string; kind?: string }>();
  const systems = (images ?? []).flatMap(({ name }) => [systemOf(name)].flatMap(system => system ? { name, ...system } : []))
    .sort((a, b) => FIRST_SYSTEMS.indexOf(a.user) - FIRST_SYSTEMS.indexOf(b.user)
      || b.version.localeCompare(a.version, "en", { numeric: true }));
  const [sending, setSending] = useState(""), keys = localStorage.getItem(keysItem()) ?? "";
  const form = useForm({ ...BLANK, network: choices[0]?.value ?? "", keys, ...image ? { system: OWN, image } : {} });
  const { field, set } = form, obstacle = obstacleTo([form.values.network]), system = form.values.system || (systems[0]?.name ?? OWN);

  // A path and a nat network belong to one node.
  const isLocal = (system === OWN && form.values.image.startsWith("/")) || choices.some(c => c.value === form.values.network && c.type === "nat");
  const node = form.values.node || (isLocal && servers.value.some(server => server.name === servingNode.value) ? servingNode.value : "");
  const waits = system === OWN && sending !== "", source = waits ? sending : form.values.image;
  const values = { ...form.values, system, image: source, node, password: form.typed.password, protect: form.values.protect && !obstacle };
  const kind = [uploaded, ...images ?? []].find(one => one?.name === values.image)?.kind;
  const isIso = system === OWN && (kind ? kind === "iso" : /\.iso$/i.test(values.image)), request = requestOf(values, isIso), hasScreen = isIso || request.os;
  const lacksDhcp = hasScreen && networks.value.some(network => network.name === values.network && network.dhcp === false);

  async function create(report: Report) {
    notify(`${values.name} was created`, (await follow(report, "createVm", {}, request)).warnings);

    // Only now is it known that the text is no private key.
    if (request.sshKeys) localStorage.setItem(keysItem(), request.sshKeys.join("\n"));
    return href(hasScreen && values.start ? "screen" : "vms", values.name);
  }

  // After a failed upload the field is empty, because another image may have the name of the file.
  function awaitUpload(name: string) {
    setSending(name);
    if (name) set({ system: OWN, image: "" });
  }

  const place = node || "the node with the most free capacity";
  const own = images?.filter(one => !systemOf(one.name)) ?? [], only = own.length === 1 ? own[0]?.name : undefined;
  const choose = (chosen: string) => set({ system: chosen, image: sending ? "" : values.image || (only ?? "") });
  const choice = { name: "system", value: system, onChange: choose };
  return (
    <Dialog title="Create VM" submit="Create VM" isWide onSubmit={create} command={commandOf(request)}
      disabled={waits} dryRun={{ request, send: () => checkSizes(request) }}
      outcome={waits ? `Waiting for the upload of ${sending}.`
        : `${values.start ? "Starts" : "Is created"} on ${place}${values.protect ? ", with a replica" : ""}.`}>
      <fieldset class="tiles">
        <legend>System</legend>
        {systems.map(one => <Tile key={one.name} choice={choice} value={one.name} symbol={one.title.charAt(0)} title={one.title} detail={one.version} />)}
        <Tile choice={choice} value={OWN} symbol={<Folder />} title="Your images" detail={count(own.length, "file")} />
        {may("createFileUpload") &&
          <UploadTile onSending={awaitUpload} onDone={done => { setUploaded(done); set({ image: done.name }); }} />}
      </fieldset>
      {system === OWN && images && <OwnImage form={form} isIso={isIso} sending={sending} />}
      <Row><TextField label="Name" required autofocus {...field("name")} /><Select label="Network" options={choices} {...field("network")} /></Row>
      {lacksDhcp && (
        <Warning action={<Button needs="setNetwork" onClick={() => call("setNetwork", { name: values.network }, { dhcp: true })}>Turn on DHCP</Button>}>
          This network has no DHCP server, so the system gets no address by itself.
        </Warning>
      )}
      <div class="row compact">
        <TextField label="vCPU" type="number" min={1} required {...field("cpu")} />
        <MemoryField {...field("memory")} />
        <SizeField label="Disk" placeholder="Automatic" {...field("disk")} />
      </div>
      {!isIso && !values.userData && <Login form={form} account={systemOf(system === OWN ? values.image : system)?.user} />}
      <SwitchRow label="High availability" icon={ShieldCheck} {...field("protect")} value={values.protect} disabled={Boolean(obstacle)}
        hint={obstacle ?? "Keeps a replica on another node. If its node fails, the VM restarts there."} />
      <Further form={form} isIso={isIso} />
    </Dialog>
  );
}

export const createVm = () => openDialog(<CreateVm />);

export const createVmFrom = (image: string) => openDialog(<CreateVm image={image} />);
