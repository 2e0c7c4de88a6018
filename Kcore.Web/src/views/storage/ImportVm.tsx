import { useCallback, useEffect, useState } from "preact/hooks";
import { follow, type Report } from "../../api/client";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Command, Failure, Warning } from "../../kit/Failure";
import { Row, Select, TextField, useForm } from "../../kit/Form";
import { command, size } from "../../kit/format";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";
import { Table } from "../../kit/Table";
import { networkChoices } from "../networks/choices";
import { useNodeChoices } from "../vms/nodeChoices";
import { FileTile } from "./FileTile";
import { StorageSelect } from "./StorageSelect";
import type { Upload } from "./uploads";

type Summary = Schema<"ImportSummary">;
type Request = Schema<"ImportVmRequest">;

const NONE = "none", TYPING_PAUSE = 400;

/** Stands for the NIC that a VM without one gets. */
const NEW_NIC = { key: "", network: "" };

function ChooseFile({ onChosen }: { onChosen: (upload: Upload) => void }) {
  const waiting = useQuery("listFileUploads", {}).value?.uploads.filter(upload => upload.state === "Waiting") ?? [], [image, setImage] = useState<string>();
  return (
    <Dialog title="Import VM" submit="Import" isWide disabled outcome="You see what changes before anything is created.">
      <FileTile title="Upload an OVA file or a backup of Proxmox" hint="Or drop it here. The backup may be compressed."
        onDone={done => done.upload ? onChosen(done.upload) : setImage(done.image?.name)} />
      {image && <Warning>{image} does not describe a VM. It is now an image, which "Create VM" can use.</Warning>}
      <Table label="Files that wait for their import" rows={waiting} keyOf={upload => upload.id} empty={null}
        columns={[{ title: "Uploaded file", value: upload => upload.name }, { title: "Size", kind: "number", cell: upload => size(upload.sizeBytes) }]}
        actions={upload => <Button label={`Choose ${upload.name}`} onClick={() => onChosen(upload)}>Choose</Button>} />
      <p><b>From Proxmox:</b> shut the VM down, and turn off its start at boot. Then save a backup on this computer, here of VM 100:</p>
      <Command text="ssh root@pve vzdump 100 --stdout --compress zstd > vm.vma.zst" />
      <p><b>From VMware or VirtualBox:</b> export the VM as an OVA file.</p>
    </Dialog>
  );
}

function Consequences({ of }: { of: Summary }) {
  const noticeable = of.lost.length - (of.harmlessLosses ?? 0), advice = of.beforeStart ?? [];
  const lists = [
    { title: "Lost", lines: of.lost.slice(0, noticeable), isOpen: true },
    ...of.harmlessLosses ? [{ title: "Minor settings that are lost", lines: of.lost.slice(noticeable), isOpen: false }] : [],
    { title: "Changed", lines: of.changed, isOpen: true }, { title: "Kept", lines: of.kept, isOpen: false },
  ];
  return (
    <div class="consequences" id="consequences">
      {advice.length > 0 && (
        <details open>
          <summary>Before you start it</summary>
          <ul class="bullets">
            {advice.map(({ text, commands }) => <li key={text}>{text}{commands.map(line => <div key={line}><Command text={line} /></div>)}</li>)}
          </ul>
        </details>
      )}
      {lists.map(({ title, lines, isOpen }) => (
        <details key={title} open={isOpen}>
          <summary>{title}: {lines.length || "nothing"}</summary>
          <ul class="bullets">{lines.map(line => <li key={line}>{line}</li>)}</ul>
        </details>
      ))}
    </div>
  );
}

/** Prefers the network with the old name, and then the LAN, in which the address of the guest stays valid. NICs that shared a network stay together. */
function suggestNetworks(nics: Summary["nics"]) {
  const all = networkChoices().sort((a, b) => Number(b.type === "bridge") - Number(a.type === "bridge")).map(choice => choice.value);
  const old = [...new Set(nics.map(nic => nic.network))], others = all.filter(network => !old.includes(network));
  const chosen = new Map(old.map(network => [network, all.includes(network) ? network : others.shift()]));
  return nics.map(nic => chosen.get(nic.network) ?? NONE);
}

/** Repeats the dry run when the request changes. A refused one still has the summary. `refusal` belongs to the present request. */
function useDryRun(request: Request, onSummary: (summary: Summary) => void) {
  const [result, setResult] = useState<{ text: string; refusal?: Error; warnings: string[] }>(), text = JSON.stringify(request);
  useEffect(() => {
    let isCurrent = true;
    const timer = setTimeout(() => {
      follow(step => isCurrent && step.import && onSummary(step.import), "importVm", { dryRun: true }, JSON.parse(text) as Request)
        .then(({ warnings }) => isCurrent && setResult({ text, warnings }), (refusal: Error) => isCurrent && setResult({ text, refusal, warnings: [] }));
    }, TYPING_PAUSE);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [text, onSummary]);
  return result?.text === text ? result : undefined;
}

function Import({ upload }: { upload: Upload }) {
  const nodes = useNodeChoices(), [plans, setPlans] = useState<{ first: Summary; last: Summary }>();
  const { values, field } = useForm<Record<string, string>>({ name: "", node: (nodes.find(node => node.value === upload.node) ?? nodes[0])?.value ?? "" });
  const old = plans?.first.nics.length === 0 ? [NEW_NIC] : plans?.first.nics ?? [], suggested = suggestNetworks(old);
  const nics = old.map((nic, i) => ({ ...nic, to: values[`network${i}`] ?? suggested[i] ?? NONE, ip: values[`ip${i}`] ?? "" }));
  const addresses = nics.filter(nic => nic.to !== NONE).map(nic => nic.ip);
  const request = {
    upload: upload.id, name: values.name || undefined, targetNode: values.node || undefined,
    networks: Object.fromEntries(nics.map(nic => [nic.key, nic.to])), addresses, storageName: values.storage || undefined,
  };
  const checked = useDryRun(request, useCallback((last: Summary) => setPlans(before => ({ first: before?.first ?? last, last })), []));

  async function run(report: Report) {
    const { vm, warnings } = await follow(report, "importVm", {}, request), name = vm?.vm.name ?? "";
    notify(`${name} was imported. Start it when the original is off for good`, warnings);
    return href("vms", name);
  }

  const options = [...networkChoices(), { value: NONE, label: "Leave the NIC out" }], hasGap = addresses.some((ip, i) => ip && addresses[i - 1] === "");
  const equivalent = command("kctl", "import", "vm", upload.name,
    ...values.name ? ["--as", values.name] : [], ...values.node ? ["--target-node", values.node] : [],
    ...values.storage ? ["--storage", values.storage] : [],
    ...nics.flatMap(nic => ["--network", nic.key ? `${nic.key}=${nic.to}` : nic.to]), ...addresses.flatMap(ip => ip ? ["--ip", ip] : []));
  return (
    <Dialog title="Import VM" submit="Import" isWide disabled={!plans} onSubmit={run} command={hasGap ? undefined : equivalent}
      outcome="The VM stays stopped, because the original has the same MAC. The uploaded file is deleted.">
      <p><b>{upload.name}</b>, {size(upload.sizeBytes)}</p>
      {plans ? <Consequences of={plans.last} /> : !checked && <p class="loading" role="status">Reading the file…</p>}
      <Row>
        <TextField label="Name" placeholder={plans?.first.name} {...field("name")} />
        <Select label="Node" options={nodes} {...field("node")} />
      </Row>
      <StorageSelect node={values.node ?? ""} otherwise="The usual directory" {...field("storage")} value={values.storage ?? ""} />
      {nics.map((nic, i) => (
        <Row key={nic.key}>
          <Select label={nic.key ? `Network for ${nic.key}, which was on ${nic.network}` : "Network"} options={options}
            {...field(`network${i}`)} value={nic.to} />
          {nic.to !== NONE && <TextField label="Static address of the guest" placeholder="None, or by DHCP" {...field(`ip${i}`)} value={nic.ip} />}
        </Row>
      ))}
      {checked?.warnings.map(text => <Warning key={text}><p class="sentence">{text}</p></Warning>)}
      {checked?.refusal && <Failure error={checked.refusal} />}
    </Dialog>
  );
}

function ImportVm({ file }: { file?: Upload }) {
  const [upload, setUpload] = useState(file);
  return upload ? <Import upload={upload} /> : <ChooseFile onChosen={setUpload} />;
}

export const importVm = () => openDialog(<ImportVm />);

export const importFrom = (upload: Upload) => openDialog(<ImportVm file={upload} />);
