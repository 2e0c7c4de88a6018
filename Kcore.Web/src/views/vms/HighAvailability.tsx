import { Check, ChevronRight, Server, ShieldCheck } from "lucide-preact";
import { useState } from "preact/hooks";
import { call, each } from "../../api/client";
import { addressOf, lost, networks, nodes, servers } from "../../api/cluster";
import type { Schema, Vm } from "../../api/types";
import { may } from "../../api/user";
import { Badge } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Checkbox, Select, Switch, useForm } from "../../kit/Form";
import { listOf, percent } from "../../kit/format";
import { Card, Link } from "../../kit/Layout";
import { attempt, notify } from "../../kit/notices";

/** Says what a VM on these networks lacks for high availability. Undefined if nothing is known to be missing. */
export function obstacleTo(own: string[]) {
  const local = own.find(name => name === "default" || networks.value.some(network => network.name === name && network.type === "nat"));
  if (nodes.value.length < 3) return "This needs three nodes, of which one can be a witness.";
  return local && `The network “${local}” exists on one node only. This needs a network that all nodes have.`;
}

async function change(vms: Vm[], protect: boolean) {
  const names = listOf(vms.map(vm => vm.name)), warnings: string[] = [];
  await each(vms, async vm => warnings.push(...(await call("setVm", { name: addressOf(vm) }, { protect })).warnings));
  notify(`High availability is ${protect ? "on" : "off"} for ${names}`, warnings);
}

const TurnOff = ({ vms }: { vms: Vm[] }) => (
  <Dialog title={`Turn off high availability for ${listOf(vms.map(vm => vm.name), 3)}?`} submit="Turn off" isDanger onSubmit={() => change(vms, false)}>
    <p>The replica is deleted. The VM is then down for as long as its node is.</p>
  </Dialog>
);

export const setProtection = (vms: Vm[], protect: boolean) => protect ? change([...vms], true) : openDialog(<TurnOff vms={[...vms]} />);

/** The daemon refuses first, and says what would be lost. Only then does the dialog offer to go on. */
function FailOver({ name }: { name: string }) {
  const { values, field } = useForm({ force: false, ownerIsOff: false }), [wasRefused, setRefused] = useState(false);

  async function run() {
    const receipt = await call("failOverVm", { name, ...values }).finally(() => setRefused(true));
    notify(`${name} has failed over to ${receipt.vm.node}`, receipt.warnings);
  }

  return (
    <Dialog title={`Fail over ${name}`} submit="Fail over" onSubmit={run} remedy={() => null}>
      <p>The VM starts on the node of its replica. A guest that still runs is switched off.</p>
      {wasRefused && <>
        <Checkbox label="The VM may lose its last writes" hint="What is left of its former disk becomes a detached disk." {...field("force")} />
        <Checkbox label="Its host is switched off" hint="If that host still runs, the VM runs twice." {...field("ownerIsOff")} />
      </>}
    </Dialog>
  );
}

export const failOver = (name: string) => openDialog(<FailOver name={name} />);

const stateNames: Record<string, string> = {
  AtRisk: "At risk", Paused: "Paused", Degraded: "Degraded", Syncing: "Syncing", FailingOver: "Failing over",
};

/** Names the state of a VM that is not protected. Undefined if its node does not say. */
export const haStateOf = (vm: Vm) => stateNames[vm.ha?.state ?? ""];

const End = ({ node, role, look = "" }: { node?: string; role: string; look?: string }) => (
  <div class={`end ${look}`}>
    <span class="symbol"><Server /></span>
    <div><b>{node ? <Link page="nodes" name={node} /> : "No node"}</b><small>{role}</small></div>
  </div>
);

/** The words for each state of the replica: on the line between the nodes, and below the other node. */
const REPLICAS: Record<string, { line: string; role: string } | undefined> = {
  Complete: { line: "In sync", role: "Holds the replica" },
  Syncing: { line: "Copying", role: "Gets the replica" },
  Outdated: { line: "Not protected", role: "Has no current replica" },
  TakingOver: { line: "Failing over", role: "Takes the VM over" },
  Down: { line: "Not protected", role: "Is down" },
  Unknown: { line: "Unknown", role: "Holds the replica" },
};

function MoveReplica({ vm }: { vm: Vm }) {
  const options = servers.value.map(node => node.name).filter(name => name !== vm.node && name !== vm.ha?.peer);
  const { values, field } = useForm({ copyOn: options[0] ?? "" });
  const save = async () => notify(`${vm.name} was changed`, (await call("setVm", { name: addressOf(vm) }, values)).warnings);
  return (
    <Dialog title={`Move the replica of ${vm.name}`} submit="Move" onSubmit={save}
      outcome="The present replica counts until the new one is complete.">
      <Select label="To" options={options} {...field("copyOn")} />
    </Dialog>
  );
}

/** The switch shows the setting, and the line between the nodes the fact. It is green only if a failover would work now. */
export function HighAvailability({ vm, detail }: { vm: Vm; detail: Schema<"VmDetail"> | undefined }) {
  const { ha } = vm, obstacle = ha ? undefined : obstacleTo(vm.networks ?? []), state = haStateOf(vm);
  const replica = REPLICAS[ha?.replica ?? ""];

  // The details are another answer, which can be older than the list.
  const copy = detail?.summary.ha?.state === ha?.state && detail?.summary.node === vm.node ? detail.copy : undefined;
  const isBusy = ha?.replica === "Syncing" || ha?.replica === "TakingOver", progress = copy?.progress;
  const tone = !ha ? "quiet" : isBusy ? "busy" : vm.protected && ha.replica === "Complete" ? "good" : "warn";
  const done = progress?.totalBytes && ha?.replica === "Syncing" ? ` ${percent(progress.doneBytes, progress.totalBytes)}%` : "";
  const word = !ha ? "No replica" : tone === "warn" && ha.replica === "Complete" ? state ?? "" : (replica?.line ?? "Not protected") + done;
  const obstacleNow = copy?.reason === ha?.cause ? undefined : copy?.reason;
  const actions = <>
    {ha?.peer && servers.value.length > 2 && (
      <Button needs="setVm" kind="link" onClick={() => openDialog(<MoveReplica vm={vm} />)}>Move the replica</Button>
    )}
    <Switch label="High availability" name="protect" value={Boolean(ha)}
      onChange={protect => void attempt(() => setProtection([vm], protect))}
      disabled={!may("setVm") || Boolean(obstacle ?? lost.value) || vm.state === "Unknown"} />
  </>;
  return (
    <Card id="high-availability" title="High availability" icon={ShieldCheck} actions={actions}>
      <div class="replication">
        <End node={vm.node} role={{ Running: "Runs the VM", Unknown: "Does not answer" }[vm.state] ?? "Has the VM"} look="owner" />
        <div class={`line ${tone}`}><Badge tone={tone} icon={tone === "good" ? Check : undefined}>{word}</Badge><ChevronRight /></div>
        <End node={ha?.peer} look={ha?.peer && ha.replica !== "Down" ? "" : "absent"}
          role={copy?.nextNode ? `Holds the replica until ${copy.nextNode} has it` : replica?.role ?? "For a replica"} />
      </div>
      {state && ha?.cause && <p><b>{state}.</b> First cause: {ha.cause}.</p>}
      <p>{{
        good: `If ${vm.node} fails, ${vm.name} restarts on ${ha?.peer} with every flushed write.`,
        busy: ha?.replica === "Syncing" ? "The VM is protected when its replica is complete." : `The VM restarts on ${ha?.peer}.`,
        warn: ha?.state === "Unknown" ? `${vm.node} does not answer.`
          : `The VM would not fail over now${obstacleNow ? `: ${obstacleNow}` : ""}.`,
        quiet: obstacle ?? `If ${vm.node} fails, ${vm.name} is down until the node returns, or until you restore a backup.`,
      }[tone]}</p>
    </Card>
  );
}
