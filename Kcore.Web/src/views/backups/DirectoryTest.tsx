// Tests the directory of a backup schedule on its nodes.

import { useState } from "preact/hooks";
import { Refusal, call, each } from "../../api/client";
import type { Schema } from "../../api/types";
import { Mark, type Tone } from "../../kit/Badge";
import { Dialog, STAY_OPEN } from "../../kit/Dialog";
import { listOf, size } from "../../kit/format";
import type { Remedy } from "../../kit/remedy";
import type { Spec } from "./schedule";
import "./backups.css";

/** Besides the states of the daemon, there are `Testing` and `Refused`. */
type Result = Schema<"BackupDirectoryTest">;

type Consent = Pick<Schema<"TestBackupDirectoryRequest">, "create" | "allowSystemDisk">;

const TONES: Record<string, Tone> = { Testing: "busy", Ready: "good", Untested: "warn", Missing: "warn", SystemDisk: "warn" };

/** The states that refuse a directory, in the order in which the user resolves them. */
const OBSTACLES: { state: string; says: string; details: string[]; remedy?: { label: string; consent: Consent } }[] = [
  { state: "NotMounted", says: "belongs to a file system that is not mounted", details: ["Mount it there, and try again."] },
  {
    state: "Missing", says: "does not exist", details: ["If it is on a share, check that the share is mounted."],
    remedy: { label: "Create the directory", consent: { create: true } },
  },
  {
    state: "SystemDisk", says: "is on the system disk",
    details: ["Backups there can fill the disk, and are lost with the host. If a share belongs there, it is not mounted."],
    remedy: { label: "Use it anyway", consent: { allowSystemDisk: true } },
  },
];

/** A refusal of a directory. Its remedy concerns only the directory and the nodes that its message names. */
class Obstacle extends Refusal {
  constructor(problem: Refusal["problem"], readonly remedy: Remedy | undefined) {
    super(problem);
  }
}

export const directoryRemedy = (refusal: Refusal) => refusal instanceof Obstacle ? refusal.remedy : undefined;

function textOf({ state, reason, freeBytes }: Result) {
  if (state === "Ready") return `Ready, ${size(freeBytes ?? 0)} free${reason ? `, but ${reason}` : ""}`;
  return state === "Testing" ? "Testing…" : state === "Untested" ? `Not tested, because ${reason}` : reason;
}

const toneOf = ({ state, reason }: Result) => state === "Ready" && reason ? "warn" : TONES[state] ?? "bad";

/** Returns a function that tests a directory and throws if a node cannot use it, and the results for the present directory and nodes. */
export function useDirectoryTest(to: string, nodes: string[], sharePassword?: string) {
  const [shown, setShown] = useState<{ to: string; results: Map<string, Result> }>();

  /** Returns warnings. */
  async function test(names: string[]) {
    const results = new Map<string, Result>(names.map(name => [name, { state: "Testing" }])), show = () => setShown({ to, results });
    show();
    await each(names.map(name => ({ name })), async ({ name: node }) => {
      try {
        results.set(node, await call("testBackupDirectory", {}, { to, node, sharePassword }));
      } catch (error) {
        results.set(node, { state: "Refused", reason: (error as Error).message });
        throw error;
      } finally {
        show();
      }
    });

    for (const { state, says, details, remedy } of OBSTACLES) {
      const where = names.filter(name => results.get(name)?.state === state), next = results.get(where[0] ?? "")?.next;
      const run = () => each(where.map(name => ({ name })), ({ name: node }) => call("testBackupDirectory", {}, { to, node, ...remedy?.consent }));
      if (where.length > 0) throw new Obstacle({ message: `${to} ${says} on ${listOf(where)}`, details, next }, remedy && { label: remedy.label, run });
    }

    const [first, ...others] = [...results].filter(([, result]) => result.id);
    for (const [node, result] of others.filter(([, { id }]) => id !== first?.[1].id)) {
      results.set(node, { ...result, reason: `it is not the same directory as on ${first?.[0]}, so each node has only its own backups` });
    }
    show();
    return [...results].filter(([, result]) => result.reason).map(([node, result]) => `${node}: ${textOf(result)}`);
  }

  const rows = shown?.to === to ? [...shown.results].filter(([node]) => nodes.includes(node)) : [];
  const results = rows.length > 0 && (
    <ul class="node-results" id="directory-test" aria-label="The directory on each node" aria-live="polite">
      {rows.map(([node, result]) => <li key={node}><Mark tone={toneOf(result)} /><b>{node}</b><span>{textOf(result)}</span></li>)}
    </ul>
  );
  return { test, results };
}

export function TestDirectory({ spec: { name, to = "", nodes = [] } }: { spec: Spec }) {
  const { test, results } = useDirectoryTest(to, nodes);
  return (
    <Dialog title={`Test the directory of ${name}`} submit="Test" remedy={directoryRemedy} onSubmit={() => test(nodes).then(() => STAY_OPEN)}>
      <p>Each node of the schedule tries to write to {to}.</p>
      {results}
    </Dialog>
  );
}
