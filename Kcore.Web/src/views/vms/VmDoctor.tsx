import { Stethoscope } from "lucide-preact";
import { useState } from "preact/hooks";
import { get } from "../../api/client";
import type { Answer } from "../../api/query";
import type { Schema } from "../../api/types";
import { State } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { RemedyButton } from "../../kit/Failure";
import { capitalized, inOwnZone } from "../../kit/format";
import { Card, Fact, Facts, Loaded, Time } from "../../kit/Layout";

const TITLES: Record<string, string | undefined> = { cpu: "CPU", agent: "Guest agent", ipv6: "IPv6", groups: "Firewall groups" };

const sentence = (text: string) => capitalized(inOwnZone(text));

const Diagnosis = ({ checks, verdict, checkedAt }: Schema<"VmDiagnosis">) => (
  <Facts>
    {checks.map(check => (
      <Fact key={check.name + check.text} name={TITLES[check.name] ?? capitalized(check.name)} action={<State of={check.result} />}>
        {sentence(check.text)}
      </Fact>
    ))}
    <Fact name="Verdict" action={<RemedyButton action={verdict.action} />}><b>{sentence(verdict.text)}</b></Fact>
    <Fact name="Checked">{checkedAt && <Time of={checkedAt} isExact />}</Fact>
  </Facts>
);

/** The checks send packets to the guest, so they run only on request. The caller changes the key when the VM changes. */
export function VmDoctor({ name }: { name: string }) {
  const [answer, setAnswer] = useState<Answer<Schema<"VmDiagnosis">>>();
  function check() {
    setAnswer({});
    return get("diagnoseVm", { name }).then(value => setAnswer({ value }), (error: Error) => setAnswer({ error }));
  }

  return (
    <Card id="doctor" title="Doctor" icon={Stethoscope} actions={<Button kind="link" onClick={check}>Check this VM</Button>}>
      {answer
        ? <Loaded answer={answer}>{diagnosis => <Diagnosis {...diagnosis} />}</Loaded>
        : <p>Finds out why the VM is unreachable or slow.</p>}
    </Card>
  );
}
