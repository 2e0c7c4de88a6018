import { Box, Check, Import, Minus, Plus, ShieldCheck, TriangleAlert } from "lucide-preact";
import { addressOf, vms } from "../../api/cluster";
import { stateOf } from "../../api/findings";
import type { Schema, Vm } from "../../api/types";
import { State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { percent } from "../../kit/format";
import { Empty, Link, Time } from "../../kit/Layout";
import { Menu } from "../../kit/Menu";
import { href } from "../../kit/route";
import { List, type Column } from "../../kit/Table";
import { useUsage } from "../nodes/usage";
import { SectionTitle } from "../sections";
import { importVm } from "../storage/ImportVm";
import { Learnt } from "../networks/NicAddresses";
import { bulkActions, furtherActions, powerActions } from "./actions";
import { createVm } from "./CreateVm";
import { haStateOf } from "./HighAvailability";
import { Labels } from "./Labels";
import { capacityOf, isOn, isTroubled, labelsOf, sizeLine } from "./vm";

function Protection({ of }: { of: Vm }) {
  if (of.protected === undefined) return <span class="inline quiet"><Minus />Off</span>;
  return of.protected
    ? (
      <span class="inline">
        <ShieldCheck class="good" />
        <span class="cut" title={of.replicaNode}>{of.replicaNode ? `Replica on ${of.replicaNode}` : "On"}</span>
      </span>
    )
    : <span class="inline warn" title={of.ha?.cause}><TriangleAlert />{haStateOf(of) ?? "Not protected now"}</span>;
}

function Backup({ of: { latest, isRecent, schedules, failing } }: { of: Schema<"VmCoverage"> }) {
  const doubt = failing.length > 0 ? "Last run failed" : schedules.length === 0 && "No schedule", isGood = isRecent && !doubt;
  return (
    <>
      <span class={`inline ${isGood ? "" : "warn"}`}>
        {isGood ? <Check /> : <TriangleAlert />}{latest ? <Time of={latest} /> : "None"}
      </span>
      <small>{doubt}</small>
    </>
  );
}

/** The list of some VMs, with the actions for several of them. */
export function VmList({ rows }: { rows: Vm[] }) {
  const busy = new Map([...useUsage().values()].flatMap(({ node, guests }) => guests.map(guest => [`${guest.name}@${node}`, guest.cpu] as const)));

  function loadOf(vm: Vm) {
    const cpu = busy.get(`${vm.name}@${vm.node}`);
    return cpu === undefined || !isOn(vm) ? undefined : percent(cpu, capacityOf(vm).cpu);
  }

  const lacks = (vm: Vm) => [
    ...vm.protected === undefined ? ["No high availability"] : vm.protected ? [] : ["Not protected now"],
    ...vm.backup?.isRecent === false ? ["No recent backup"] : [], ...vm.backup?.failing.length ? ["Backup failed"] : [],
    ...vm.needsRestart ? ["Needs a restart"] : [],
  ];
  const columns: Column<Vm>[] = [
    {
      title: "Name", value: vm => `${vm.name} ${vm.description ?? ""}`,
      cell: vm => <>
        <Link page="vms" name={addressOf(vm)} /><small>{sizeLine(capacityOf(vm))}</small>
        {vm.needsRestart && <small class="warn">Needs a restart</small>}
      </>,
    },
    { title: "State", isBrief: true, value: stateOf, cell: vm => <span title={vm.reason}><State of={stateOf(vm)} /></span> },
    { title: "Node", isBrief: true, value: vm => vm.node, cell: vm => <Link page="nodes" name={vm.node} /> },
    {
      title: "Address", isBrief: true, value: vm => vm.address,
      cell: vm => <>{vm.address}{vm.address && vm.addressLearnt && <Learnt />}</>,
    },
    { title: "CPU", kind: "number", order: vm => loadOf(vm) ?? -1, cell: vm => loadOf(vm) !== undefined && `${loadOf(vm)}%` },
    { title: "High availability", order: vm => Number(vm.protected ?? 2), cell: vm => <Protection of={vm} /> },
    { title: "Last backup", order: vm => Date.parse(vm.backup?.latest ?? "1970"), cell: vm => vm.backup && <Backup of={vm.backup} /> },
    { title: "Labels", kind: "text", value: vm => labelsOf(vm).join(" "), cell: vm => <Labels of={vm} /> },
  ];
  return (
    <List id="vms" label="Virtual machines" placeholder="Name, address or label" columns={columns} rows={rows} keyOf={addressOf}
      hrefOf={vm => href("vms", addressOf(vm))} bulk={bulkActions}
      actions={vm => <Menu label={`Actions for ${vm.name}`} items={[...powerActions([vm]), ...furtherActions(vm)]} />}
      segments={[
        { value: "running", title: "Running", has: vm => vm.state === "Running" },
        { value: "stopped", title: "Stopped", has: vm => stateOf(vm) === "Stopped" },
        {
          value: "attention", title: "Needs attention",
          has: vm => isTroubled(vm) || vm.protected === false || Boolean(vm.backup?.failing.length),
        },
      ]}
      filters={[
        { name: "node", title: "Node", valuesOf: vm => [vm.node] },
        { name: "label", title: "Label", valuesOf: labelsOf },
        { name: "has", title: "More filters", valuesOf: lacks },
      ]}
      empty={<Empty icon={Box} title="No virtual machines">
        A VM starts from a ready-made Linux system, from an ISO file, or from another hypervisor.
      </Empty>} />
  );
}

export const Vms = () => (
  <>
    <SectionTitle>
      <Button needs="importVm" icon={Import} onClick={importVm}>Import VM</Button>
      <Button needs="createVm" kind="primary" icon={Plus} onClick={createVm}>Create VM</Button>
    </SectionTitle>
    <VmList rows={vms.value} />
  </>
);
