import { Cable, Route, Server } from "lucide-preact";
import { useState } from "preact/hooks";
import { get } from "../../api/client";
import { useQuery, type Answer } from "../../api/query";
import type { Schema } from "../../api/types";
import { Mark, State, toneOf, wordOf } from "../../kit/Badge";
import { RemedyButton } from "../../kit/Failure";
import { Row, TextField, useForm } from "../../kit/Form";
import { Card, Loaded } from "../../kit/Layout";
import { SectionTitle } from "../sections";
import "./trace.css";

type Step = Schema<"TraceStep">;

/** In milliseconds. A trace asks its nodes three times, and waits up to 10 s each time. */
const TIMEOUT = 35_000;

const TITLES: Record<string, string | undefined> = {
  name: "Name", forward: "Port forwarding", network: "Network", node: "Node", nic: "NIC", arp: "Address", groups: "Firewall groups",
  host: "Host", tunnel: "Tunnel", lan: "LAN", mtu: "MTU", port: "Port", ping: "Ping",
};

/** Joins the steps that follow each other in one place: on a node, or between the nodes. */
function placesOf(steps: Step[]) {
  const places: { node: string | undefined; steps: Step[] }[] = [];
  for (const step of steps) {
    const last = places.at(-1);
    if (last && (last.node === step.node || step.name === "mtu")) last.steps.push(step);
    else places.push({ node: step.node, steps: [step] });
  }
  return places;
}

const Steps = ({ of }: { of: Step[] }) => (
  <ol class="trace-steps">
    {of.map(step => (
      <li key={step.name + step.text}>
        <span role="img" aria-label={wordOf(step.result)}><Mark tone={toneOf(step.result)} /></span>
        <b>{TITLES[step.name] ?? step.name}</b>
        <span>{step.text}</span>
      </li>
    ))}
  </ol>
);

function Path({ steps, verdict, onRemedied }: Schema<"TraceReport"> & { onRemedied: () => void }) {
  const isName = (step: Step) => step.name === "name" || step.name === "forward";
  return (
    <Card id="path" title="Path" icon={Route} actions={<State of={verdict.result} />}>
      <div class="trace-verdict">
        <strong>Verdict: {verdict.text}</strong><RemedyButton action={verdict.action} onDone={onRemedied} />
      </div>
      <Steps of={steps.filter(isName)} />
      <ol class="trace-places">
        {placesOf(steps.filter(step => !isName(step))).map((place, index) => (
          <li key={index} class={`${place.node ? "on-node" : "between"} ${place.steps.at(-1)?.result}`}>
            <h3>{place.node ? <><Server />{place.node}</> : <><Cable />On the way</>}</h3>
            <Steps of={place.steps} />
          </li>
        ))}
      </ol>
    </Card>
  );
}

export function Trace() {
  const { values, field } = useForm({ from: "", to: "" }), [answer, setAnswer] = useState<Answer<Schema<"TraceReport">>>();
  const guests = [...new Set(useQuery("listVms", {}).value?.map(vm => vm.name))];
  const isBusy = Boolean(answer && !answer.value && !answer.error);
  function run(event: Event) {
    event.preventDefault();
    if (isBusy) return;
    setAnswer({});
    get("trace", values, TIMEOUT).then(value => setAnswer({ value }), (error: Error) => setAnswer({ error }));
  }

  return (
    <>
      <SectionTitle />
      <Card id="trace" title="Trace a connection">
        <form class="trace-form" onSubmit={run}>
          <Row>
            <TextField label="From" hint="A guest, a node or an address" suggestions={guests} required {...field("from")} />
            <TextField label="To" hint="The same, with a port such as db-01:5432" suggestions={guests} required {...field("to")} />
          </Row>
          <button type="submit" class="button primary" aria-busy={isBusy}>Send probes</button>
        </form>
      </Card>
      {answer && <Loaded answer={answer}>{report => <Path {...report} onRemedied={() => setAnswer(undefined)} />}</Loaded>}
    </>
  );
}
