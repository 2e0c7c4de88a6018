// The dialogs that change firewall groups.

import { call, get } from "../../api/client";
import { ConfirmLoss, Dialog, openDialog } from "../../kit/Dialog";
import { TextField, useForm, type Bound } from "../../kit/Form";
import { command, listOf, words } from "../../kit/format";
import { href } from "../../kit/route";
import {
  NOBODY, addMembers, addRules, changeGroup, exposedBy, guestNames, matches, parseRules, peerOf, useGuests, withoutNobody, type Direction, type Spec,
} from "./rules";

const RULES = {
  allow: { label: "Who may connect to the members", placeholder: "web:5432 192.0.2.0/24:22" },
  outgoing: { label: "What the members may connect to", placeholder: "db:5432 any:443" },
};

const SYNTAX = "A rule is a group, a guest, an address, a range, “host” or “any”, with its ports. Separate rules by spaces. "
  + `“${NOBODY}” allows nothing.`;

const GUESTS_MAX = 20;

const flags = (flag: string, values: string[]) => values.flatMap(value => [flag, value]);

/** The daemon accepts a name that matches no guest, because the guest can be created later. */
function MembersField(field: Bound<string>) {
  const guests = useGuests(), unknown = words(field.value).filter(member => !guests.some(guest => matches(member, guest)));
  const hint = unknown.length > 0 ? <span class="warn">No guest matches {unknown.join(", ")}.</span>
    : "Separate names by spaces. db-* stands for all names that begin with db-, also later ones.";
  return <TextField label="Members" required placeholder="db-* backup-01" hint={hint} {...field} />;
}

export function CreateGroup({ member = "" }: { member?: string }) {
  const { values, field } = useForm({ name: "", members: member, rules: "", outgoing: "" }), { name } = values;
  const members = words(values.members), allow = parseRules(values.rules), outgoing = parseRules(values.outgoing);
  const limit = (rules: string[]) => rules.length > 0 ? withoutNobody(rules) : undefined;
  return (
    <Dialog title="Create a firewall group" submit="Create"
      command={command("kctl", "create", "group", name || "NAME", ...flags("--member", members), ...flags("--allow", allow), ...flags("--outgoing", outgoing))}
      onSubmit={async () => {
        await call("createGroup", {}, { name, members, allow: limit(allow), outgoing: limit(outgoing) });
        return href("groups", name);
      }}>
      <TextField label="Name" required {...field("name")} />
      <MembersField {...field("members")} />
      <TextField {...RULES.allow} hint="If this is empty, everybody may connect." {...field("rules")} />
      <TextField {...RULES.outgoing} hint="If this is empty, they may connect to everything." {...field("outgoing")} />
      <p>{SYNTAX}</p>
    </Dialog>
  );
}

export function AddMembers({ name }: { name: string }) {
  const { values, field } = useForm({ members: "" }), members = words(values.members);
  return (
    <Dialog title={`Add members to ${name}`} submit="Add" onSubmit={() => addMembers(name, members)}
      command={command("kctl", "set", "group", name, ...flags("--member", members))}>
      <MembersField {...field("members")} />
    </Dialog>
  );
}

export function AddRules({ name, direction }: { name: string; direction: Direction }) {
  const { values, field } = useForm({ rules: "" }), rules = parseRules(values.rules);
  return (
    <Dialog title={`Allow connections ${direction === "allow" ? "to" : "from"} ${name}`} submit="Allow" onSubmit={() => addRules(name, direction, rules)}
      command={command("kctl", "set", "group", name, ...flags(`--${direction}`, rules))} outcome="Everything that no rule allows is refused.">
      <TextField {...RULES[direction]} required hint={SYNTAX} {...field("rules")} />
    </Dialog>
  );
}

/** Asks first if a guest would lose its last group. */
export async function removeMember(name: string, member: string) {
  const [groups, nics] = await Promise.all([get("listGroups", {}), get("listNics", {})]), specs = groups.map(group => group.spec);
  const exposed = exposedBy(guestNames(nics), specs, name, member);
  const remove = () => changeGroup(name, { removeMembers: [member] });
  if (exposed.length === 0) return remove();
  openDialog(
    <Dialog title={`Remove ${member} from ${name}?`} submit="Remove" isDanger onSubmit={remove}>
      <p>
        {specs.some(spec => spec.name === name && spec.allow) ? "Everybody may then connect to these guests, because no other group limits that: "
          : "These guests are then in no firewall group: "}
        <b>{listOf(exposed, GUESTS_MAX)}</b>
      </p>
    </Dialog>,
  );
}

export const DeleteGroup = ({ spec: { name, allow, outgoing }, all }: { spec: Spec; all: Spec[] }) => (
  <ConfirmLoss title={`Delete the firewall group ${name}?`} submit="Delete" command={command("kctl", "delete", "group", name)}
    onSubmit={async () => { await call("deleteGroup", { name }); return href("groups"); }}
    losses={[
      allow ? "Its rules. Everybody may then connect to its members, unless they are in another group with rules" : "The list of its members",
      outgoing && "Its limits for outgoing connections",
      ...all.filter(other => other.name !== name).flatMap(other => [
        other.allow?.some(rule => peerOf(rule) === name) && `The connections that the firewall group ${other.name} allows from ${name}`,
        other.outgoing?.some(rule => peerOf(rule) === name) && `The connections that the firewall group ${other.name} allows to ${name}`,
      ]),
    ]} />
);
