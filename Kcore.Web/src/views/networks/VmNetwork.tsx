import { EthernetPort } from "lucide-preact";
import { call } from "../../api/client";
import { addressOf, networks } from "../../api/cluster";
import type { Schema, Vm } from "../../api/types";
import { user } from "../../api/user";
import { State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Checkbox, More, Row, Select, TextField, useEdit, useForm } from "../../kit/Form";
import { command } from "../../kit/format";
import { Card } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { Table, type Column } from "../../kit/Table";
import { NicAddresses } from "./NicAddresses";
import { networkChoices } from "./choices";
import { NetworkLink } from "./NetworkLink";
import { PortsCard } from "./Ports";

type Nic = Schema<"VmNicInfo">;

const SPOOFING = { label: "Allow spoofing", hint: "The guest may use other addresses than its own, as a router does. It can then pose as other guests." };

const VLANS = { label: "VLANs (trunk)", placeholder: "None", hint: "The tagged frames that the guest may send and receive, such as 10,20-29." };

/** Only an admin may choose a MAC, allow spoofing and give VLANs. The list of operations does not show this, because it depends on the request. */
const isAdmin = () => user.value?.role === "admin";

const canTrunk = (name: string) => networks.value.some(network => network.name === name && network.type === "bridge" && !network.vlan);

const inform = (text: string, nic: Schema<"NicInfo">) =>
  notify(text, [...nic.reason ? [`The NIC on ${nic.network} is ${nic.state}: ${nic.reason}`] : [], ...nic.warnings ?? []]);

function AttachNic({ vm, choices }: { vm: Vm; choices: ReturnType<typeof networkChoices> }) {
  const { values, field } = useForm({ network: choices[0]?.value ?? "", ip: "", mac: "", vlans: "", spoofing: false });
  const { network, ip, mac, spoofing } = values, vlans = canTrunk(network) ? values.vlans : "";
  const request = { network, ip: ip || undefined, macAddress: mac || undefined, vlans: vlans || undefined, allowSpoofing: spoofing || undefined };
  return (
    <Dialog title={`Attach a NIC to ${vm.name}`} submit="Attach"
      onSubmit={async () => inform(`${vm.name} has a NIC on ${network}`, await call("attachVmNic", { name: addressOf(vm) }, request))}
      command={command("kctl", "attach", "nic", "--vm", addressOf(vm), "--network", network, ip && "--ip", ip, mac && "--mac", mac, vlans && "--vlans", vlans,
        spoofing && "--allow-spoofing")}>
      <Row><Select label="Network" options={choices} {...field("network")} /><TextField label="Address" placeholder="Automatic" {...field("ip")} /></Row>
      <p>The system in the VM configures the NIC at its next start. Until then, configure it there yourself, for example by DHCP.</p>
      {isAdmin() && (
        <More summary="MAC, VLANs, spoofing">
          <TextField label="MAC" placeholder="Automatic" {...field("mac")} />
          {canTrunk(network) && <TextField {...VLANS} {...field("vlans")} />}
          <Checkbox {...SPOOFING} {...field("spoofing")} />
        </More>
      )}
    </Dialog>
  );
}

function ChangeNic({ vm, nic }: { vm: Vm; nic: Nic }) {
  const address = nic.nextAddress ?? nic.address?.split("/")[0] ?? "", name = addressOf(vm), { network } = nic;
  const present = { ip: address, vlans: nic.vlans ?? "", spoofing: Boolean(nic.allowSpoofing) };
  const { field, changes: { ip, vlans, allowSpoofing }, isChanged } =
    useEdit(present, values => ({ ip: values.ip, vlans: values.vlans || "none", allowSpoofing: values.spoofing }));
  const request = { ip, vlans, network, allowSpoofing };
  return (
    <Dialog title={`Change the NIC on ${nic.network}`} submit="Change" disabled={!isChanged}
      onSubmit={async () => notify(`${vm.name} was changed`, (await call("setVm", { name }, request)).warnings)}
      command={command("kctl", "set", "vm", name, ip && "--ip", ip, vlans && "--vlans", vlans, "--network", network,
        allowSpoofing !== undefined && `--allow-spoofing${allowSpoofing ? "" : "=false"}`)}>
      <TextField label="Address" required={address !== ""} hint="A new address counts from the next start of the VM." {...field("ip")} />
      {canTrunk(nic.network) && (isAdmin() || nic.vlans) && <TextField {...VLANS} {...field("vlans")} />}
      {(isAdmin() || nic.allowSpoofing) && <Checkbox {...SPOOFING} {...field("spoofing")} />}
    </Dialog>
  );
}

const Detach = ({ vm, nic }: { vm: Vm; nic: Nic }) => (
  <Dialog title={`Detach ${vm.name} from ${nic.network}?`} submit="Detach" isDanger
    command={command("kctl", "detach", "nic", vm.name, "--network", nic.network)}
    onSubmit={async () => inform(`The NIC on ${nic.network} is being detached`, await call("detachVmNic", { name: addressOf(vm), nic: nic.network }))}>
    <p>The VM loses {nic.address ? `the address ${nic.address}` : "this NIC"}, also while it runs.</p>
  </Dialog>
);

function SetLink({ vm, nic }: { vm: Vm; nic: Nic }) {
  const connects = nic.link === "down", request = { link: connects ? "up" : "down", network: nic.mac };
  const verb = connects ? "Connect" : "Disconnect";
  const set = async () =>
    notify(`${vm.name} was ${verb.toLowerCase()}ed`, (await call("setVm", { name: addressOf(vm) }, request)).warnings);
  return (
    <Dialog title={`${verb} ${vm.name} ${connects ? "to" : "from"} ${nic.network}?`} submit={verb} isDanger={!connects} onSubmit={set}
      command={command("kctl", "set", "vm", vm.name, "--link", request.link, "--network", nic.mac)}>
      <p>
        {connects ? "If the VM is a clone, check at its console that the guest has no static address of its original."
          : "This is like pulling its cable. The VM keeps its address."}
      </p>
    </Dialog>
  );
}

const columnsOf = (vm: Vm): Column<Nic>[] => [
  {
    title: "Network",
    cell: ({ network, vlans, allowSpoofing }) => <>
      <NetworkLink name={network} node={vm.node} />
      <small>{[vlans && `VLANs ${vlans}`, allowSpoofing && "Spoofing allowed"].filter(Boolean).join(" · ")}</small>
    </>,
  },
  { title: "Address", cell: nic => <><NicAddresses nic={nic} />{nic.nextAddress && <small>{nic.nextAddress} after a restart</small>}</> },
  { title: "MAC", value: nic => nic.mac },
  {
    title: "State", kind: "text",
    cell: nic => <><State of={nic.link === "down" ? "Disconnected" : nic.state} /><small>{nic.reason}</small></>,
  },
];

export function VmNetwork({ vm, detail: { nics } }: { vm: Vm; detail: Schema<"VmDetail"> }) {
  const free = networkChoices().filter(choice => nics.every(nic => nic.network !== choice.value));
  const hasSeveral = nics.filter(nic => nic.state !== "Detaching").length > 1;
  return (
    <>
      <Card id="nics" title="NICs" icon={EthernetPort}
        actions={free.length > 0 &&
          <Button needs="attachVmNic" onClick={() => openDialog(<AttachNic vm={vm} choices={free} />)}>Attach a NIC</Button>}>
        <Table label="NICs" columns={columnsOf(vm)} rows={nics} keyOf={nic => nic.name ?? nic.network} empty={<p>The VM has no NIC.</p>}
          actions={nic => nic.state !== "Detaching" && <>
            <Button needs="setVm" label={`${nic.link === "down" ? "Connect to" : "Disconnect from"} ${nic.network}`}
              onClick={() => openDialog(<SetLink vm={vm} nic={nic} />)}>{nic.link === "down" ? "Connect…" : "Disconnect…"}</Button>
            <Button needs="setVm" label={`Change the NIC on ${nic.network}`}
              onClick={() => openDialog(<ChangeNic vm={vm} nic={nic} />)}>Change…</Button>
            {hasSeveral && (
              <Button needs="detachVmNic" label={`Detach from ${nic.network}`} onClick={() => openDialog(<Detach vm={vm} nic={nic} />)}>Detach…</Button>
            )}
          </>} />
      </Card>
      <PortsCard vm={vm} />
    </>
  );
}
