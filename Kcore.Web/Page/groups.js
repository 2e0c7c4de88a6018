import { h } from "./dom.js";
import { get, send, name as escape } from "./api.js";
import { ago, button, head, link, read } from "./parts.js";
import { confirmLoss, field, open } from "./dialog.js";
import { guestNames, matches } from "./data.js";
import { list } from "./list.js";
import { exposedBy, marked, unmatched } from "./reach.js";
import { nicTable } from "./networks.js";
import { table } from "./table.js";

const words = text => text.split(/\s+/).filter(Boolean);

/** As in kctl, this rule stands for an empty list. */
const NOBODY = "none", withoutNobody = rules => rules.filter(rule => rule !== NOBODY);

/** The group that a rule names, if it names neither addresses nor everybody. */
const sourceOf = rule => /^(?!any(?:$|[:/]))([\w-]+)(?:$|[:/])/.exec(rule)?.[1];

/** Changes a group as it is now, because the page can show an older state. */
async function change(name, edit) {
  const { spec } = await get(`/v1/groups/${escape(name)}?local=true`);
  await send("POST", "/v1/groups?update=true", { ...spec, ...edit(spec) });
}

/** Adds rules. The kind is `allow` (who may connect to the members) or `outgoing` (what the members may connect to). */
const add = (name, kind, rules) => change(name, spec => ({ [kind]: [...rules.includes(NOBODY) ? [] : spec[kind] ?? [], ...withoutNobody(rules)] }));

const memberField = (data, properties) => [
  field("Members, separated by spaces", "members", { required: true, placeholder: "db-* backup-01", ...properties }), unmatched(guestNames(data), "members"),
];

/** Asks first if a guest would lose its last group. */
async function removeMember(data, name, member) {
  const groups = await get("/v1/groups"), exposed = exposedBy(data, groups, name, member);
  const remove = () => change(name, now => ({ members: now.members.filter(m => m !== member) }));
  if (exposed.length === 0) return remove();
  open(`Remove ${member} from ${name}?`, [
    h("p", null, groups.some(g => g.name === name && g.spec.allow) ? "Everybody may then connect to these guests, because no other group limits that:"
      : "These guests are then in no firewall group:"),
    h("ul", null, exposed.map(guest => h("li", null, guest))),
  ], "Remove", remove, true);
}

const ruleFields = (hint, properties) => [
  field("Allowed connections, separated by spaces", "rules", { placeholder: "web:5432 192.0.2.0/24:22", ...properties }),
  h("p", { class: "quiet" }, `Write a group, an address, a range or "any", and the ports. "${NOBODY}" allows nobody. ${hint}`),
];

const outgoingFields = (hint, properties) => [
  field("What the members may connect to, separated by spaces", "outgoing", { placeholder: "db:5432 any:443", ...properties }),
  h("p", { class: "quiet" }, hint),
];

const createGroup = data => open("Create a firewall group", [
  field("Name", "name", { required: true, maxlength: 63, autofocus: true }), memberField(data), ruleFields("If the field is empty, everybody may connect."),
  outgoingFields("If the field is empty, they may connect to everything."),
], "Create", async form => {
  await send("POST", "/v1/groups", { name: form.name, members: words(form.members), ...form.rules ? { allow: withoutNobody(words(form.rules)) } : {}, ...form.outgoing ? { outgoing: withoutNobody(words(form.outgoing)) } : {} });
  return `#/groups/${escape(form.name)}`;
});

/** The list of all groups. */
export function groups(data, redraw) {
  const answer = read("/v1/groups", redraw), guests = guestNames(data);
  return [head("Firewall groups", button("Create", () => createGroup(data), { class: "button primary", id: "create" })), table("groups", [
    { title: "Name", value: r => r.name, cell: r => link("groups", r.name) },
    { title: "Members", value: r => r.spec.members.join(" "), cell: r => r.spec.members.map((member, i) => [i > 0 && ", ", marked(guests, member)]),
      text: true },
    { title: "NICs", value: r => r.nics, number: true },
    { title: "Who may connect", value: r => r.spec.allow ? r.spec.allow.join(" ") || "nobody" : "everybody", text: true },
    { title: "May connect to", value: r => r.spec.outgoing ? r.spec.outgoing.join(" ") || "nothing" : "everything", text: true },
  ], answer.value ?? [], redraw, answer.error?.message ?? (answer.value
    ? "There are no firewall groups, so guests accept connections from everybody."
    : "Loading …"))];
}

/** Connections that were refused at the members. A member can be in several groups, so the rule belongs to the group that refused the connection. */
function refusals(name, refused, all, redraw) {
  // The suggested command ends with the rule.
  const ruleOf = r => r.next.split(" ").at(-1), listOf = r => r.isOutgoing ? "outgoing" : "allow";
  return table(`refused-${name}`, [
    { title: "Last", value: r => -Date.parse(r.last), cell: r => ago(r.last) },
    { title: "From", value: r => r.from },
    { title: "To", value: r => r.at },
    { title: "Port", value: r => r.port },
    { title: "Packets", value: r => r.times, number: true },
    {
      title: "Solution", value: ruleOf, cell: r => all?.find(g => g.name === r.group)?.spec[listOf(r)]?.includes(ruleOf(r)) ? "allowed now"
        : button(`Allow ${r.isOutgoing ? "connections to " : ""}${ruleOf(r)}${r.group === name ? "" : ` in ${r.group}`}`, () => add(r.group, listOf(r), [ruleOf(r)]), { id: `${listOf(r)}-${r.group}-${r.from}-${r.at}-${r.port}` }),
    },
  ], refused, redraw, "No connection was refused in the last hour.");
}

/** The page of one group. */
export function group(data, name, redraw) {
  const answer = read(`/v1/groups/${escape(name)}`, redraw), all = read("/v1/groups", redraw).value, found = answer.value;
  if (!found) return [head(name), h("p", null, answer.error?.message ?? "Loading …")];
  const { spec, rules } = found, guests = guestNames(data), key = nic => `${nic.name} ${nic.network} ${nic.node}`, members = new Set(found.members.map(key));
  const users = all?.filter(g => g.name !== name && g.spec.allow?.some(rule => sourceOf(rule) === name)) ?? [];
  return [
    head(name, button("Delete", () => confirmLoss(`Delete the firewall group ${name}?`, [
      spec.allow ? "its rules. Everybody may then connect to its members, unless they are in another group with rules" : "the list of its members",
      ...users.map(g => `the connections that the firewall group ${g.name} allows from ${name}`),
    ], "Delete", async () => { await send("DELETE", `/v1/groups/${escape(name)}`); return "#/groups"; }), { class: "button danger" })),
    h("section", { class: "card", id: "members" },
      h("div", { class: "head" }, h("h2", null, "Members"),
        button("Add members", () => open(`Add members to ${name}`, memberField(data, { autofocus: true }), "Add",
        form => change(name, now => ({ members: [...now.members, ...words(form.members)] }))))),
      list(["Member", "Guests"], spec.members.map(member => ({
        cells: [marked(guests, member), guests.filter(guest => matches(member, guest)).length],
        actions: button("Remove", () => removeMember(data, name, member), { id: `leave-${member}` }),
      })), "The group has no members.")),
    h("section", { class: "card", id: "rules" },
      h("div", { class: "head" }, h("h2", null, "Who may connect"), button("Allow connections", () => open(`Allow connections to ${name}`, ruleFields("Everything that no rule allows is refused.", { required: true, autofocus: true }), "Allow",
        form => add(name, "allow", words(form.rules))))),
      list(["Rule", "Admitted connections"], rules.map(({ rule, admitted }) => ({
        cells: [[rule, all && sourceOf(rule) && !all.some(g => g.name === sourceOf(rule))
          && h("div", { class: "warn" }, `There is no firewall group ${sourceOf(rule)}, so this rule admits nobody.`)], admitted],
        actions: button("Remove", () => change(name, now => ({ allow: now.allow?.filter(r => r !== rule) })), { id: `disallow-${rule}` }),
      })), spec.allow ? "Nobody may connect to the members." : "Everybody may connect to the members."),
      found.unanswered.map(text => h("p", { class: "warn" }, `Counts are missing: ${text}`))),
    h("section", { class: "card", id: "outgoing" },
      h("div", { class: "head" }, h("h2", null, "What members may connect to"), button("Allow a target", () => open(`Allow connections from ${name}`, outgoingFields("Everything that no rule allows is refused.", { required: true, autofocus: true }), "Allow",
        form => add(name, "outgoing", words(form.outgoing))))),
      list(["Rule", "Admitted connections"], (found.outgoing ?? []).map(({ rule, admitted }) => ({
        cells: [rule, admitted], actions: button("Remove", () => change(name, now => ({ outgoing: now.outgoing?.filter(r => r !== rule) })),
          { id: `remove-outgoing-${rule}` }),
      })), spec.outgoing ? "The members may connect to nothing." : "The members may connect to everything.")),
    h("h2", null, "Refused connections"), refusals(name, found.refused, all, redraw),
    h("h2", null, "NICs"), nicTable(data, data.nics.filter(nic => members.has(key(nic))), redraw, `members-${name}`),
  ];
}
