import { Shield } from "lucide-preact";
import { useQuery } from "../../api/query";
import type { Schema, Vm } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Select, useForm } from "../../kit/Form";
import { command, listOf } from "../../kit/format";
import { Card, Fact, Facts, Link, Loaded } from "../../kit/Layout";
import { Table } from "../../kit/Table";
import { leadsTo } from "../networks/forwarding";
import { CreateGroup } from "./dialogs";
import { RULE_COLUMNS } from "./Groups";
import { OpenPorts } from "./OpenPorts";
import { changeOf, incomingText, outgoingText, removeMember } from "./rules";

type Group = Schema<"GroupSummary">;

function Join({ vm, groups }: { vm: Vm; groups: Group[] }) {
  const { values: { group }, field } = useForm({ group: groups[0]?.name ?? "" }), spec = groups.find(({ name }) => name === group)?.spec;
  return (
    <Dialog title={`Add ${vm.name} to a firewall group`} submit="Join" {...changeOf(group, { members: [vm.name] })}
      command={command("kctl", "set", "group", group, "--member", vm.name)} outcome="A guest has the rules of all its groups.">
      <Select label="Firewall group" options={groups.map(({ name }) => name)} {...field("group")} />
      {spec && (
        <Facts><Fact name="Who may connect">{incomingText(spec)}</Fact><Fact name="May connect to">{outgoingText(spec)}</Fact></Facts>
      )}
    </Dialog>
  );
}

/** Removing a pattern would also remove other guests, so only the page of the group offers that. */
function Leave({ name, memberAs = [] }: Group) {
  const [member, ...further] = memberAs;
  if (member === undefined) return <small>Inherited as a copy</small>;
  return further.length > 0 || member.endsWith("*") ? <small>Member as {listOf(memberAs)}</small>
    : <Button needs="setGroup" label={`Leave ${name}`} onClick={() => removeMember(name, member)}>Leave</Button>;
}

export function VmFirewall({ vm }: { vm: Vm }) {
  const answer = useQuery("listGroups", { guest: vm.name }), all = useQuery("listGroups", {}).value ?? [];
  const others = all.filter(({ name }) => !answer.value?.some(own => own.name === name && own.memberAs?.length));
  const ports = useQuery("listPorts", {}).value?.filter(port => leadsTo(port, vm)) ?? [];
  return (
    <Loaded answer={answer}>{limiting => <>
      {!limiting.some(group => group.spec.allow) && (
        <Warning>No firewall group limits connections to this VM, so everybody who reaches its networks may connect.</Warning>
      )}
      <Card id="reach" title="Firewall groups" icon={Shield} actions={<>
        {others.length > 0 && <Button needs="setGroup" onClick={() => openDialog(<Join vm={vm} groups={others} />)}>Join a group</Button>}
        <Button needs="createGroup" onClick={() => openDialog(<CreateGroup member={vm.name} />)}>Create firewall group</Button>
      </>}>
        <Table label="Firewall groups" rows={limiting} keyOf={group => group.name} actions={group => <Leave {...group} />}
          columns={[{ title: "Group", cell: group => <Link page="groups" name={group.name} /> }, ...RULE_COLUMNS]}
          empty={<p>The VM is in no firewall group.</p>} />
        <OpenPorts ports={ports} />
      </Card>
    </>}</Loaded>
  );
}
