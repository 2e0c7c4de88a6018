// What the views of users and tokens share.

import type { Schema } from "../../api/types";
import { Badge } from "../../kit/Badge";
import { CopyButton } from "../../kit/Button";
import { Radios, Select, TextField, useForm, type Bound } from "../../kit/Form";
import { command, words } from "../../kit/format";
import { Time } from "../../kit/Layout";
import type { Column } from "../../kit/Table";
import "./settings.css";

export type Account = Schema<"AccountInfo">;

const DAY = 86_400_000, NOTICE = 7 * DAY;

const ROLES = [
  { value: "viewer", label: "Viewer", hint: "Sees VMs, networks, nodes and events." },
  { value: "operator", label: "Operator", hint: "Also creates, changes, restores and deletes VMs, and opens their consoles." },
  { value: "admin", label: "Admin", hint: "May do everything, and is as powerful as root on every host." },
];

export const DURATIONS = [{ value: "1", label: "1 day" }, ...[7, 30, 90, 365].map(days => ({ value: `${days}`, label: `${days} days` }))];

export const secondsOf = (days: string) => days ? Number(days) * DAY / 1000 : undefined;

export const Duration = ({ mayBeEndless, ...field }: Bound<string> & { mayBeEndless?: boolean }) =>
  <Select label="Access ends after" options={[...mayBeEndless ? [{ value: "", label: "Never" }] : [], ...DURATIONS]} {...field} />;

export const Rights = ({ role, vms }: { role: Bound<string>; vms: Bound<string> }) => (
  <>
    <Radios label="Role" options={ROLES} {...role} />
    {role.value !== "admin" && (
      <TextField label="Only these VMs" placeholder="All VMs" {...vms}
        hint="Names with spaces between them. shop-* stands for all that begin with shop-." />
    )}
  </>
);

/** The form for a new user or token, with its request and its command. */
export function useNewAccount(kind: "user" | "token", taken: Account[]) {
  const { values: { name, role, vms, days }, field } = useForm({ name: "", role: "operator", vms: "", days: kind === "token" ? "90" : "" });
  const patterns = role === "admin" ? [] : words(vms), isTaken = taken.some(other => other.name.toLowerCase() === name.toLowerCase() && !isOver(other));
  return {
    request: { name, role, vms: patterns.length > 0 ? patterns : undefined, expiresAfterSeconds: secondsOf(days) },
    command: command("kctl", "create", kind, name || "NAME", "--role", role, ...patterns.flatMap(p => ["--vms", p]), ...days ? ["--expires", `${days}d`] : []),
    fields: (
      <>
        <TextField label="Name" required hint="Events show this name." error={isTaken && `This ${kind} exists already.`} {...field("name")} />
        <Rights role={field("role")} vms={field("vms")} />
        <Duration mayBeEndless={kind === "user"} {...field("days")} />
      </>
    ),
  };
}

const timeLeft = ({ expiresAt }: Account) => expiresAt ? Date.parse(expiresAt) - Date.now() : Infinity;

export const isOver = (account: Account) => timeLeft(account) <= 0;

function End({ of }: { of: Account }) {
  if (!of.expiresAt) return <span class="quiet">Never</span>;
  if (isOver(of)) return <Badge tone="bad">Expired</Badge>;
  return timeLeft(of) < NOTICE ? <Badge tone="warn"><Time of={of.expiresAt} /></Badge> : <Time of={of.expiresAt} />;
}

export const COLUMNS: Column<Account>[] = [
  { title: "Name", value: account => account.name },
  { title: "Role", value: account => ROLES.find(role => role.value === account.role)?.label ?? account.role },
  { title: "VMs", kind: "text", value: ({ vms = ["All"] }) => vms.join(", ") || "None" },
  { title: "Expires", cell: account => <End of={account} /> },
];

/** A text that the daemon shows only once. */
export const Secret = ({ text, what }: { text: string; what: string }) =>
  <div class="secret"><code id="secret">{text}</code><CopyButton text={text} what={what}>Copy</CopyButton></div>;
