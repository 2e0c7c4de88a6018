import { ArrowRightLeft, CircleAlert, Circle, LoaderCircle, Square, TriangleAlert, Wrench, type LucideIcon } from "lucide-preact";
import type { ComponentChildren } from "preact";
import type { Node } from "../api/types";
import { capitalized } from "./format";

export type Tone = "good" | "warn" | "bad" | "busy" | "quiet";

const ICONS: Record<Tone, LucideIcon> = { good: Circle, warn: TriangleAlert, bad: CircleAlert, busy: LoaderCircle, quiet: Square };

const TONES: [Tone, string[]][] = [
  ["good", ["Running", "Restored", "Ready", "Attached", "alive", "held", "done", "ok"]],
  ["bad", ["Down", "Failed", "Invalid", "Lost", "Unavailable", "Unknown", "dead", "failed"]],
  ["warn", ["Paused", "Degraded", "PendingAddress", "Missing", "suspect", "orphaned", "warning"]],
  ["busy", ["Pulling", "Creating", "Starting", "Stopping", "Moving", "Failing over", "Deleting", "Detaching", "Pending", "running"]],
];

/** The states whose name in the API is not the word of the field. */
const WORDS: Record<string, string> = {
  Moving: "Migrating", Pulling: "Downloading", Kept: "Detached", PendingAddress: "No address", ok: "OK",
  Unscheduled: "Not in the schedule",
};

export const toneOf = (state: string) => TONES.find(([, states]) => states.includes(state))?.[0] ?? "quiet";

export const wordOf = (state: string) => WORDS[state] ?? capitalized(state);

/** The shape of a tone. Colour never stands alone. */
export function Mark({ tone, icon: Icon = ICONS[tone] }: { tone: Tone; icon?: LucideIcon }) {
  return <Icon class={`mark ${tone} ${Icon === Circle || Icon === Square ? "solid" : ""}`} />;
}

export const Badge = ({ tone, icon, children }: { tone: Tone; icon?: LucideIcon; children: ComponentChildren }) =>
  <span class={`badge ${tone}`}><Mark tone={tone} icon={icon} />{children}</span>;

/** The state of a VM, a network, a NIC, a disk, a task or a check. */
export const State = ({ of }: { of: string }) => <Badge tone={toneOf(of)} icon={of === "Moving" ? ArrowRightLeft : undefined}>{wordOf(of)}</Badge>;

export function NodeState({ of }: { of: Pick<Node, "status" | "drained" | "rebootingUntil"> }) {
  if (of.rebootingUntil) return <Badge tone="busy">Rebooting</Badge>;
  if (of.status === "alive") return of.drained ? <Badge tone="warn" icon={Wrench}>Maintenance mode</Badge> : <Badge tone="good">Online</Badge>;
  return of.status === "dead" ? <Badge tone="bad">Down</Badge> : <State of={of.status} />;
}
