import { CircleCheck, RefreshCw, Stethoscope } from "lucide-preact";
import { useCallback, useEffect, useState } from "preact/hooks";
import { get } from "../../api/client";
import { status } from "../../api/cluster";
import type { Answer } from "../../api/query";
import type { Schema } from "../../api/types";
import { Mark, State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { RemedyButton } from "../../kit/Failure";
import { count, inOwnZone } from "../../kit/format";
import { Card, Loaded } from "../../kit/Layout";
import { SectionTitle } from "../sections";
import "./nodes.css";

type Check = Schema<"DoctorCheck">;

function Problem({ check }: { check: Check }) {
  const known = status.value?.findings?.filter(finding => finding.check === check.name && finding.action) ?? [];
  const actions = check.findings.map(text => known.find(finding => finding.text === text)?.action);
  const { next } = check, lacksRemedy = next && !actions.some(action => action?.command === next);
  const general = known.find(finding => finding.action?.command === next)?.action ?? { command: next ?? "", condition: check.condition };
  return (
    <li>
      <h3>{check.name}</h3><span><State of={check.result} /></span>
      <div class="stack">
        {check.findings.map((text, i) =>
          <div key={text} class="doctor-finding"><p class="sentence">{inOwnZone(text)}</p><RemedyButton action={actions[i]} /></div>)}
        {lacksRemedy && <div><RemedyButton action={general} /></div>}
      </div>
    </li>
  );
}

function Report({ report: { node, checks } }: { report: Schema<"DoctorReport"> }) {
  const passed = checks.filter(check => check.result === "ok");
  const problems = checks.filter(check => check.result !== "ok").sort((a, b) => Number(b.result === "failed") - Number(a.result === "failed"));
  return (
    <>
      <Card id="problems" icon={Stethoscope} title={problems.length > 0 ? `${count(problems.length, "check")} found a problem` : "No check found a problem"}>
        {problems.length > 0 && <ul class="doctor-problems">{problems.map(check => <Problem key={check.name} check={check} />)}</ul>}
        <p>The checks ran on {node}. For another host, run <code>kctl doctor</code> there.</p>
      </Card>
      <Card id="passed" icon={CircleCheck} title={`${count(passed.length, "check")} passed`}>
        <ul class="doctor-passed">{passed.map(check => <li key={check.name} class="inline"><Mark tone="good" icon={CircleCheck} />{check.name}</li>)}</ul>
        {passed.map(check => check.note && <p key={check.name} class="sentence">{check.note}</p>)}
      </Card>
    </>
  );
}

/** The checks examine the host, so they run on request and after a change, but not periodically. */
export function Doctor() {
  const [answer, setAnswer] = useState<Answer<Schema<"DoctorReport">>>({});
  const check = useCallback(() => get("getDoctor", {}).then(value => setAnswer({ value }), (error: Error) => setAnswer({ error })), []);
  useEffect(() => {
    const run = () => void check();
    run();
    addEventListener("changed", run);
    return () => removeEventListener("changed", run);
  }, [check]);
  return (
    <>
      <SectionTitle><Button icon={RefreshCw} onClick={check}>Check again</Button></SectionTitle>
      <Loaded answer={answer}>{report => <Report report={report} />}</Loaded>
    </>
  );
}
