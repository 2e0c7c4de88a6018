// One card for each failure and warning. What is over or acknowledged folds into one line each.

import { BellOff, ChevronRight, CircleAlert, History, Info, TriangleAlert, Unplug, type LucideIcon } from "lucide-preact";
import { useState } from "preact/hooks";
import { call } from "../../api/client";
import { vms } from "../../api/cluster";
import { FATES, fatesOf, type Finding } from "../../api/findings";
import type { Schema } from "../../api/types";
import { State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { RemedyButton } from "../../kit/Failure";
import { capitalized, count, inOwnZone, momentInText } from "../../kit/format";
import { Link } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { remedyOf } from "../../kit/remedy";

type Affected = Schema<"AffectedVm">;

const ROWS = 5, CARDS = 5;

const Details = ({ lines }: { lines: string[] }) => <>{lines.map(line => <p key={line}>{inOwnZone(line)}</p>)}</>;

function Summary({ fates }: { fates: Affected[] }) {
  const down = fates.filter(vm => vm.state === "down").length, saved = fates.filter(vm => vm.state === "restarted").length;
  return <p>{saved > 0 && `${count(saved, "VM")} failed over. `}{down > 0 && <b>{count(down, "VM")} {down === 1 ? "is" : "are"} still down.</b>}</p>;
}

function Fates({ fates, next }: { fates: Affected[]; next: Affected | undefined }) {
  const [isOpen, setOpen] = useState(false);
  const backupOf = (name: string) => {
    const latest = vms.value.find(vm => vm.name === name)?.backup?.latest;
    return latest ? `Last backup: ${momentInText(latest)}. It lacks all later changes.` : "No live node has a backup of it.";
  };
  return (
    <ul>
      {(isOpen ? fates : fates.slice(0, ROWS)).map(vm => (
        <li key={vm.name}>
          <b><Link page="vms" name={vm.name} /></b>
          <span><State of={FATES.get(vm.state) ?? vm.state} /></span>
          <p>{vm.text}.{vm.state === "down" && !vm.node && <small>{backupOf(vm.name)}</small>}</p>
          <RemedyButton action={vm.action} isPrimary={vm === next} />
        </li>
      ))}
      {!isOpen && fates.length > ROWS && <li><span><Button kind="link" onClick={() => setOpen(true)}>{fates.length - ROWS} more</Button></span></li>}
    </ul>
  );
}

interface FoldProps { label: string; icon: LucideIcon; items: (Schema<"Consequence"> & Partial<Finding>)[]; look?: string }

/** One line with the titles, which opens to their details and remedies. */
const Fold = ({ label, icon: Icon, items, look = "" }: FoldProps) => items.length === 0 ? null : (
  <details class={`fold ${look}`}>
    <summary><Icon /><b>{label}</b><span>{items.map(item => capitalized(item.title)).join(" · ")}</span><ChevronRight /></summary>
    {items.map(({ id = "", title, details, action, acknowledgedBy, acknowledgedAt }) => (
      <div class="incident-head" key={title}>
        <div>
          <b>{capitalized(title)}</b>
          <Details lines={details} />
          {acknowledgedAt && <p>Acknowledged by {acknowledgedBy}, {momentInText(acknowledgedAt)}.</p>}
        </div>
        <RemedyButton action={action} />
        {acknowledgedAt && <Button needs="unacknowledgeWarning" onClick={() => call("unacknowledgeWarning", { id })}>Show again</Button>}
      </div>
    ))}
  </details>
);

async function acknowledge({ id }: Finding) {
  notify("The warning is acknowledged until it changes", (await call("acknowledgeWarning", { id })).warnings);
}

function Incident({ finding, next }: { finding: Finding; next: Affected | undefined }) {
  const { id, category, title, details, objects, consequences = [] } = finding, fates = fatesOf(finding);
  const tone = category === "failure" ? "bad" : category === "warning" ? "warn" : "quiet";
  const Icon = id === "members-dead" ? Unplug : { bad: CircleAlert, warn: TriangleAlert, quiet: Info }[tone];
  const others = fates.length > 0 ? [] : finding.vms?.filter(vm => !objects?.includes(`vm/${vm.name}`)) ?? [];
  return (
    <section class={`card incident ${tone}`}>
      <div class="incident-head">
        <span class="symbol"><Icon /></span>
        <div>
          <h2>{capitalized(title)}</h2>
          <Details lines={details} />
          <Summary fates={fates} />
          {others.length > 0 && <p>
            {others.slice(0, 2 * ROWS).map((vm, i) => <>{i > 0 && ", "}<Link page="vms" name={vm.name} /></>)}
            {others.length > 2 * ROWS && ` and ${others.length - 2 * ROWS} more`}
          </p>}
        </div>
        <RemedyButton action={finding.action} />
        {id && category === "warning" && <Button needs="acknowledgeWarning" onClick={() => acknowledge(finding)}>Acknowledge</Button>}
      </div>
      {fates.length > 0 && <Fates fates={fates} next={next} />}
      <Fold label={count(consequences.length, "consequence")} icon={TriangleAlert} items={consequences} />
    </section>
  );
}

/** The daemon has put the worst finding first. Only the first VM that a button can help has a filled one. */
export function Incidents({ findings }: { findings: Finding[] }) {
  const [isOpen, setOpen] = useState(false), next = findings.flatMap(fatesOf).find(vm => remedyOf(vm.action));
  const over = findings.filter(one => one.category === "over"), acknowledged = findings.filter(one => one.category === "acknowledged");
  const cards = findings.filter(one => !over.includes(one) && !acknowledged.includes(one)), shown = isOpen ? cards : cards.slice(0, CARDS);
  return findings.length === 0 ? null : (
    <div class="stack" id="incidents">
      {shown.map(finding => <Incident key={finding.id || finding.title} finding={finding} next={next} />)}
      {shown.length < cards.length
        && <div><Button onClick={() => setOpen(true)}>{count(cards.length - CARDS, "further finding")}</Button></div>}
      <Fold look="card" label="In the last hour" icon={History} items={over} />
      <Fold look="card" label={`${acknowledged.length} acknowledged`} icon={BellOff} items={acknowledged} />
    </div>
  );
}
