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
import { Hidden } from "../sections";
import { AddMembers, AddRules, deleteGroup } from "./dialogs";
import { OpenPorts } from "./OpenPorts";
import { changeGroup, removeMember, type Direction } from "./rules";

interface Props { group: Schema<"GroupDetail"> }

const PARENT = { title: "Firewall", href: "#/groups" };

const DIRECTIONS = {
  allow: { id: "rules", title: "Who may connect", icon: ArrowDownToLine, add: "Allow connections", lift: "Allow everybody" },
  outgoing: {
    id: "outgoing", title: "What members may connect to", icon: ArrowUpFromLine, add: "Allow a target", lift: "Allow everything",
  },
};

const Members = ({ group: { name, patterns = [] } }: Props) => (
  <Card id="members" title="Members" icon={Box}
    actions={<Button needs="setGroup" onClick={() => openDialog(<AddMembers name={name} />)}>Add members</Button>}>
    <Table label="Members" rows={patterns} keyOf={row => `${patterns.indexOf(row)} ${row.member}`} empty={<p>The group has no members.</p>}
      columns={[
        { title: "Member", value: ({ member }) => member },
        { title: "Guests", cell: ({ guests }) => guests || <Badge tone="warn">Matches no guest</Badge> },
      ]}
      actions={({ member }) =>
        <Button needs="setGroup" label={`Remove ${member}`} onClick={() => removeMember(name, member)}>Remove</Button>} />
  </Card>
);

function Rules({ group, direction }: Props & { direction: Direction }) {
  const { name, spec } = group, { add, lift, ...card } = DIRECTIONS[direction], isIncoming = direction === "allow";
  const rules = isIncoming ? group.rules : group.outgoing ?? [];
  const remove = (rule: string) =>
    changeGroup(name, `Remove the rule ${rule}?`, "Remove", isIncoming ? { removeAllow: [rule] } : { removeOutgoing: [rule] });
  const liftLimit = () =>
    changeGroup(name, `Remove the limit of ${name}?`, lift, isIncoming ? { liftAllow: true } : { liftOutgoing: true });
  const without = !spec[direction] ? "This group does not limit that."
    : `This group allows ${isIncoming ? "nobody" : "nothing"}. The rules of other groups of a member still count.`;
  return (
    <Card {...card} actions={<>
      {spec[direction] && <Button needs="setGroup" onClick={liftLimit}>{lift}</Button>}
      <Button needs="setGroup" onClick={() => openDialog(<AddRules name={name} direction={direction} />)}>{add}</Button>
    </>}>
      <Table label={card.title} rows={rules} keyOf={row => `${rules.indexOf(row)} ${row.rule}`} empty={<p>{without}</p>}
        columns={[
          {
            title: "Rule",
            cell: ({ rule, isUnmatched }) =>
              <>{rule}{isUnmatched
                && <small class="warn">No firewall group or guest has this name, so the rule allows nothing.</small>}</>,
          },
          { title: "Admitted connections", kind: "number", value: ({ admitted }) => admitted },
        ]}
        actions={({ rule }) => <Button needs="setGroup" label={`Remove ${rule}`} onClick={() => remove(rule)}>Remove</Button>} />
      {isIncoming && <OpenPorts ports={group.ports ?? []} />}
    </Card>
  );
}

/** A member can be in several groups, so the new rule belongs to the group that refused the connection. */
function Refused({ group }: Props) {
  const remedy = ({ group: name, rule, isOutgoing }: Schema<"RefusedConnection">) => rule && (
    <Button needs="setGroup" onClick={() => changeGroup(name, `Allow ${rule}?`, "Allow", { [isOutgoing ? "outgoing" : "allow"]: [rule] })}>
      {`Allow ${isOutgoing ? "connections to " : ""}${rule}${name === group.name ? "" : ` in ${name}`}`}
    </Button>
  );
  return (
    <Card id="refused" title="Refused connections" icon={ShieldX}>
      <Table label="Refused connections" rows={group.refused} actions={remedy} empty={<p>No connection was refused in the last hour.</p>}
        keyOf={row => [row.group, row.from, row.at, row.port, row.isOutgoing, row.last].join()}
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
  const answer = useQuery("getGroup", { name }), nics = useQuery("listNics", {});
  const known = answer.value, members = new Set(known?.members.map(nicKey)), hidden = known?.hiddenNics ?? 0;
  const subtitle = `Firewall group · ${count(members.size + hidden, "NIC")}${hidden > 0 ? `, ${hidden} hidden` : ""}`;
  return (
    <>
      <PageHead title={name} parent={PARENT} symbol={<Shield />} subtitle={known && subtitle}>
        {known && (
          <Menu label="More actions" look="button square"
            items={[{ label: "Delete…", icon: Trash2, needs: "deleteGroup", isDanger: true, run: () => deleteGroup(name) }]} />
        )}
      </PageHead>
      <Hidden />
      <Loaded answer={answer}>{group => <>
        <Incomplete missing={group.unanswered} />
        <Members group={group} />
        <Rules group={group} direction="allow" />
        <Rules group={group} direction="outgoing" />
        <Refused group={group} />
        <SectionHead title="NICs" />
        <Loaded answer={nics}>{rows => <NicList rows={rows.filter(nic => members.has(nicKey(nic)))} />}</Loaded>
      </>}</Loaded>
    </>
  );
}
