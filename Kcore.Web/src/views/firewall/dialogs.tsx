// The dialogs that change firewall groups.

import { call } from "../../api/client";
import { ConfirmLoss, Dialog, openDialog } from "../../kit/Dialog";
import { TextField, useForm, type Bound } from "../../kit/Form";
import { capitalized, command, words } from "../../kit/format";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";
import { NOBODY, changeOf, parseRules, type Direction } from "./rules";

const RULES = {
  allow: { label: "Who may connect to the members", placeholder: "web:5432 192.0.2.0/24:22" },
  outgoing: { label: "What the members may connect to", placeholder: "db:5432 any:443" },
};

const SYNTAX = "A rule is a group, a guest, an address, a range, “host” or “any”, with its ports. Separate rules by spaces. "
  + `“${NOBODY}” allows nothing.`;

const flags = (flag: string, values: string[]) => values.flatMap(value => [flag, value]);

const MembersField = (field: Bound<string>) => (
  <TextField label="Members" required placeholder="db-* backup-01" {...field}
    hint="Separate names by spaces. db-* stands for all names that begin with db-, also later ones." />
);

export function CreateGroup({ member = "" }: { member?: string }) {
  const { values, field } = useForm({ name: "", members: member, rules: "", outgoing: "" }), { name } = values;
  const members = words(values.members), allow = parseRules(values.rules), outgoing = parseRules(values.outgoing);
  const limit = (rules: string[]) => rules.length > 0 ? rules.filter(rule => rule !== NOBODY) : undefined;
  const options = [...flags("--member", members), ...flags("--allow", allow), ...flags("--outgoing", outgoing)];

  async function create() {
    const { warnings } = await call("createGroup", {}, { name, members, allow: limit(allow), outgoing: limit(outgoing) });
    if (warnings) notify(`The firewall group ${name} was created`, warnings);
    return href("groups", name);
  }

  return (
    <Dialog title="Create a firewall group" submit="Create" onSubmit={create}
      command={command("kctl", "create", "group", name || "NAME", ...options)}>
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
    <Dialog title={`Add members to ${name}`} submit="Add" {...changeOf(name, { members })}
      command={command("kctl", "set", "group", name, ...flags("--member", members))}>
      <MembersField {...field("members")} />
    </Dialog>
  );
}

export function AddRules({ name, direction }: { name: string; direction: Direction }) {
  const { values, field } = useForm({ rules: "" }), rules = parseRules(values.rules);
  return (
    <Dialog title={`Allow connections ${direction === "allow" ? "to" : "from"} ${name}`} submit="Allow"
      {...changeOf(name, { [direction]: rules })} outcome="Everything that no rule allows is refused."
      command={command("kctl", "set", "group", name, ...flags(`--${direction}`, rules))}>
      <TextField {...RULES[direction]} required hint={SYNTAX} {...field("rules")} />
    </Dialog>
  );
}

export async function deleteGroup(name: string) {
  const { warnings = [] } = await call("deleteGroup", { name, dryRun: true });
  openDialog(
    <ConfirmLoss title={`Delete the firewall group ${name}?`} submit="Delete" command={command("kctl", "delete", "group", name)}
      onSubmit={async () => { await call("deleteGroup", { name }); return href("groups"); }}
      losses={["The list of its members, and its rules"]}>
      {warnings.map(text => <p key={text}>{capitalized(text)}.</p>)}
    </ConfirmLoss>,
  );
}
