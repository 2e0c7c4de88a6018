import { Shield } from "lucide-preact";
import { addressOf } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema, Vm } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Select, useForm } from "../../kit/Form";
import { command, listOf } from "../../kit/format";
import { Card, Fact, Facts, Link, Loaded } from "../../kit/Layout";
import { Table } from "../../kit/Table";
import { portsOf, serves, useForwarding } from "../networks/forwarding";
import { CreateGroup, removeMember } from "./dialogs";
import { RULE_COLUMNS } from "./Groups";
import { addMembers, incomingText, matches, outgoingText } from "./rules";

type Group = Schema<"GroupSummary">;

function Join({ vm, groups }: { vm: Vm; groups: Group[] }) {
  const { values: { group }, field } = useForm({ group: groups[0]?.name ?? "" }), spec = groups.find(({ name }) => name === group)?.spec;
  return (
    <Dialog title={`Add ${vm.name} to a firewall group`} submit="Join" onSubmit={() => addMembers(group, [vm.name])}
      command={command("kctl", "set", "group", group, "--member", vm.name)} outcome="A guest has the rules of all its groups.">
      <Select label="Firewall group" options={groups.map(({ name }) => name)} {...field("group")} />
      {spec && <Facts><Fact name="Who may connect">{incomingText(spec)}</Fact><Fact name="May connect to">{outgoingText(spec)}</Fact></Facts>}
    </Dialog>
  );
}

export function VmFirewall({ vm }: { vm: Vm }) {
  const answer = useQuery("listGroups", {}), membersOf = (group: Group) => group.spec.members?.filter(member => matches(member, vm.name)) ?? [];
  const own = answer.value?.filter(group => membersOf(group).length > 0) ?? [], others = answer.value?.filter(group => !own.includes(group)) ?? [];
  const inherited = useQuery("getVm", { name: addressOf(vm) }).value?.inheritedGroups ?? [];
  const copied = others.filter(group => inherited.some(({ name }) => name === group.name)), limiting = [...own, ...copied];
  const ports = useForwarding().value?.filter(network => serves(network, vm)).flatMap(portsOf).filter(port => port.guest === vm.name) ?? [];

  // Removing a pattern would also remove other guests, so only the page of the group offers that.
  const leave = (group: Group) => membersOf(group).every(member => member === vm.name)
    ? <Button needs="setGroup" label={`Leave ${group.name}`} onClick={() => removeMember(group.name, vm.name)}>Leave</Button>
    : <small>Member as {listOf(membersOf(group))}</small>;
  return (
    <Loaded answer={answer}>{() => <>
      {!limiting.some(group => group.spec.allow) && (
        <Warning>No firewall group limits connections to this VM, so everybody who reaches its networks may connect.</Warning>
      )}
      <Card id="reach" title="Firewall groups" icon={Shield} actions={<>
        {others.length > 0 && <Button needs="setGroup" onClick={() => openDialog(<Join vm={vm} groups={others} />)}>Join a group</Button>}
        <Button needs="createGroup" onClick={() => openDialog(<CreateGroup member={vm.name} />)}>Create firewall group</Button>
      </>}>
        <Table label="Firewall groups" rows={own} keyOf={group => group.name} actions={leave} empty={<p>The VM is in no firewall group.</p>}
          columns={[{ title: "Group", cell: group => <Link page="groups" name={group.name} /> }, ...RULE_COLUMNS]} />
        {copied.length > 0 && <p>As a copy, the VM has inherited the limits of {listOf(copied.map(group => group.name))}.</p>}
        {ports.length > 0 && (
          <p>Hosts forward to port {listOf([...new Set(ports.map(port => port.to))])}. It is open to everybody unless a rule covers it.</p>
        )}
      </Card>
    </>}</Loaded>
  );
}
