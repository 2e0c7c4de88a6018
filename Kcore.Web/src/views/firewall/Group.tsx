import { ArrowDownToLine, ArrowUpFromLine, Box, Shield, ShieldX, Trash2 } from "lucide-preact";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Badge } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { openDialog } from "../../kit/Dialog";
import { count } from "../../kit/format";
import { Card, Incomplete, Loaded, PageHead, SectionHead, Time } from "../../kit/Layout";
import { Menu } from "../../kit/Menu";
import { Table } from "../../kit/Table";
import { NicList, nicKey } from "../networks/Nics";
import { AddMembers, AddRules, DeleteGroup, removeMember } from "./dialogs";
import { HOSTS, addRules, changeGroup, matches, peerOf, useGuests, type Direction, type Spec } from "./rules";

/** `all` has all groups, as soon as they are known. */
interface Props { group: Schema<"GroupDetail">; all: Spec[] | undefined }

const PARENT = { title: "Firewall", href: "#/groups" };

const DIRECTIONS = {
  allow: { id: "rules", title: "Who may connect", icon: ArrowDownToLine, add: "Allow connections" },
  outgoing: { id: "outgoing", title: "What members may connect to", icon: ArrowUpFromLine, add: "Allow a target" },
};

function Members({ group: { name, spec } }: Pick<Props, "group">) {
  const guests = useGuests(), number = (member: string) => guests.filter(guest => matches(member, guest)).length;
  return (
    <Card id="members" title="Members" icon={Box}
      actions={<Button needs="setGroup" onClick={() => openDialog(<AddMembers name={name} />)}>Add members</Button>}>
      <Table label="Members" rows={spec.members ?? []} keyOf={member => member} empty={<p>The group has no members.</p>}
        columns={[
          { title: "Member", value: member => member },
          { title: "Guests", cell: member => number(member) || <Badge tone="warn">Matches no guest</Badge> },
        ]}
        actions={member =>
          <Button needs="setGroup" label={`Remove ${member}`} onClick={() => removeMember(name, member)}>Remove</Button>} />
    </Card>
  );
}

function Rules({ group, all, direction }: Props & { direction: Direction }) {
  const { name, spec } = group, { add, ...card } = DIRECTIONS[direction], isIncoming = direction === "allow";
  const guests = useGuests();
  const isMissing = (peer: string | undefined) =>
    peer && peer !== HOSTS && !guests.includes(peer) && all?.every(other => other.name !== peer);
  const remove = (rule: string) => changeGroup(name, isIncoming ? { removeAllow: [rule] } : { removeOutgoing: [rule] });
  const without = isIncoming ? `${spec.allow ? "Nobody" : "Everybody"} may connect to the members.`
    : `The members may connect to ${spec.outgoing ? "nothing" : "everything"}.`;
  return (
    <Card {...card}
      actions={<Button needs="setGroup" onClick={() => openDialog(<AddRules name={name} direction={direction} />)}>{add}</Button>}>
      <Table label={card.title} rows={isIncoming ? group.rules : group.outgoing ?? []} keyOf={({ rule }) => rule} empty={<p>{without}</p>}
        columns={[
          {
            title: "Rule",
            cell: ({ rule }) => <>
              {rule}
              {isMissing(peerOf(rule))
                && <small class="warn">There is no firewall group or guest {peerOf(rule)}, so this rule allows nothing.</small>}
            </>,
          },
          { title: "Admitted connections", kind: "number", value: ({ admitted }) => admitted },
        ]}
        actions={({ rule }) => <Button needs="setGroup" label={`Remove ${rule}`} onClick={() => remove(rule)}>Remove</Button>} />
    </Card>
  );
}

/** A member can be in several groups, so the new rule belongs to the group that refused the connection. */
function Refused({ group, all }: Props) {
  function remedy({ group: name, next, isOutgoing }: Schema<"RefusedConnection">) {
    // The suggested command ends with the rule.
    const rule = next.split(" ").at(-1) ?? "", direction = isOutgoing ? "outgoing" : "allow";
    return all?.find(other => other.name === name)?.[direction]?.includes(rule) ? <Badge tone="good">Allowed now</Badge> : (
      <Button needs="setGroup" onClick={() => addRules(name, direction, [rule])}>
        {`Allow ${isOutgoing ? "connections to " : ""}${rule}${name === group.name ? "" : ` in ${name}`}`}
      </Button>
    );
  }

  return (
    <Card id="refused" title="Refused connections" icon={ShieldX}>
      <Table label="Refused connections" rows={[...group.refused].sort((a, b) => Date.parse(b.last) - Date.parse(a.last))} actions={remedy}
        keyOf={row => [row.group, row.from, row.at, row.port, row.isOutgoing].join()} empty={<p>No connection was refused in the last hour.</p>}
        columns={[
          { title: "From", value: row => row.from },
          { title: "To", value: row => row.at },
          { title: "Port", value: row => row.port },
          { title: "Packets", kind: "number", value: row => row.times },
          { title: "Last", cell: row => <Time of={row.last} /> },
        ]} />
    </Card>
  );
}

export function Group({ name }: { name: string }) {
  const answer = useQuery("getGroup", { name }), all = useQuery("listGroups", {}).value?.map(group => group.spec), nics = useQuery("listNics", {});
  const known = answer.value, members = new Set(known?.members.map(nicKey));
  return (
    <>
      <PageHead title={name} parent={PARENT} symbol={<Shield />} subtitle={known && `Firewall group · ${count(members.size, "NIC")}`}>
        {known && all && (
          <Menu label="More actions" look="button square" items={[
            { label: "Delete…", icon: Trash2, needs: "deleteGroup", isDanger: true, run: () => openDialog(<DeleteGroup spec={known.spec} all={all} />) },
          ]} />
        )}
      </PageHead>
      <Loaded answer={answer}>{group => <>
        <Incomplete missing={group.unanswered} />
        <Members group={group} />
        <Rules group={group} all={all} direction="allow" />
        <Rules group={group} all={all} direction="outgoing" />
        <Refused group={group} all={all} />
        <SectionHead title="NICs" />
        <Loaded answer={nics}>{rows => <NicList rows={rows.filter(nic => members.has(nicKey(nic)))} />}</Loaded>
      </>}</Loaded>
    </>
  );
}
