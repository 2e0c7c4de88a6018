// One card for each finding of the daemon. The web UI derives none of its own.

import { CircleAlert, Info, TriangleAlert, Unplug } from "lucide-preact";
import { useState } from "preact/hooks";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Badge, type Tone } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { RemedyButton } from "../../kit/Failure";
import { count, momentInText } from "../../kit/format";
import { Link } from "../../kit/Layout";
import { remedyOf } from "../../kit/remedy";
import { latestBackups } from "../vms/vm";

type Finding = Schema<"FindingInfo">;
type Affected = Schema<"AffectedVm">;

const ROWS = 5, CARDS = 5;

/** The fates of the VMs of a dead node, with the most urgent one first. */
const FATES = new Map<string, { tone: Tone; word: string }>([
  ["down", { tone: "bad", word: "Down" }],
  ["failing-over", { tone: "busy", word: "Failing over" }],
  ["unknown", { tone: "warn", word: "Unknown" }],
  ["restarted", { tone: "good", word: "Running" }],
  ["restored", { tone: "good", word: "Restored" }],
  ["moved", { tone: "quiet", word: "Stopped" }],
  ["stopped", { tone: "quiet", word: "Stopped" }],
]);

const URGENCY = [...FATES.keys()];

const isFailure = (finding: Finding) => finding.severity === "failure";

const fatesOf = (finding: Finding) =>
  (finding.vms ?? []).filter(vm => FATES.has(vm.state) && vm.text).sort((a, b) => URGENCY.indexOf(a.state) - URGENCY.indexOf(b.state));

function Summary({ fates }: { fates: Affected[] }) {
  const down = fates.filter(vm => vm.state === "down").length, saved = fates.filter(vm => vm.state === "restarted").length;
  return <p>{saved > 0 && `${count(saved, "VM")} failed over. `}{down > 0 && <b>{count(down, "VM")} {down === 1 ? "is" : "are"} still down.</b>}</p>;
}

function Fates({ fates, next }: { fates: Affected[]; next: Affected | undefined }) {
  const [isOpen, setOpen] = useState(false), schedules = useQuery("listSchedules", {}).value, backups = latestBackups(schedules);
  const backupOf = (name: string) => {
    const latest = backups.get(name)?.latest;
    return latest ? `Last backup: ${momentInText(latest)}. It lacks all later changes.` : schedules && "No backup schedule has a backup of it.";
  };
  return (
    <ul>
      {(isOpen ? fates : fates.slice(0, ROWS)).map(vm => (
        <li key={vm.name}>
          <b><Link page="vms" name={vm.name} /></b>
          <span><Badge tone={FATES.get(vm.state)?.tone ?? "quiet"}>{FATES.get(vm.state)?.word}</Badge></span>
          <p>{vm.text?.replace(`VM ${vm.name} `, "It ")}.{vm.state === "down" && <small>{backupOf(vm.name)}</small>}</p>
          <RemedyButton action={vm.action} isPrimary={vm === next} />
        </li>
      ))}
      {!isOpen && fates.length > ROWS && <li><span><Button kind="link" onClick={() => setOpen(true)}>{fates.length - ROWS} more</Button></span></li>}
    </ul>
  );
}

function Incident({ finding, next }: { finding: Finding; next: Affected | undefined }) {
  const fates = fatesOf(finding), tone = isFailure(finding) ? "bad" : finding.nature === "note" ? "quiet" : "warn";
  const Icon = finding.kind === "dead" ? Unplug : { bad: CircleAlert, warn: TriangleAlert, quiet: Info }[tone];
  const others = fates.length > 0 ? [] : finding.vms?.filter(vm => !finding.text.includes(vm.name)) ?? [];
  return (
    <section class={`card incident ${tone}`}>
      <div class="incident-head">
        <span class="symbol"><Icon /></span>
        <div>
          <h2 class={finding.text.length > 60 ? "long" : ""}>{finding.text}</h2>
          <Summary fates={fates} />
          {others.length > 0 && <p>
            {others.slice(0, 2 * ROWS).map((vm, i) => <>{i > 0 && ", "}<Link page="vms" name={vm.name} /></>)}
            {others.length > 2 * ROWS && ` and ${others.length - 2 * ROWS} more`}
          </p>}
        </div>
        <RemedyButton action={finding.action ?? (finding.next ? { command: finding.next } : undefined)} />
      </div>
      {fates.length > 0 && <Fates fates={fates} next={next} />}
      {finding.consequences?.slice(0, ROWS).map(text => <p class="risk" key={text}><TriangleAlert class="warn" />{text}</p>)}
    </section>
  );
}

/** Failures come first. Only the first VM that a button can help has a filled one. */
export function Incidents({ findings }: { findings: Finding[] }) {
  const [isOpen, setOpen] = useState(false), sorted = [...findings].sort((a, b) => Number(isFailure(b)) - Number(isFailure(a)));
  const next = sorted.flatMap(fatesOf).find(vm => remedyOf(vm.action));
  return findings.length === 0 ? null : (
    <div class="stack" id="incidents">
      {(isOpen ? sorted : sorted.slice(0, CARDS)).map(finding =>
        <Incident key={[finding.check, finding.kind ?? finding.text, finding.object, finding.node].join()} finding={finding} next={next} />)}
      {!isOpen && sorted.length > CARDS && <div><Button onClick={() => setOpen(true)}>{count(sorted.length - CARDS, "further finding")}</Button></div>}
    </div>
  );
}
