import { Bell, Plus } from "lucide-preact";
import { call } from "../../api/client";
import { servingNode } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Badge } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { ConfirmLoss, Dialog, openDialog } from "../../kit/Dialog";
import { Select, TextField, useForm } from "../../kit/Form";
import { command, count } from "../../kit/format";
import { Empty, Loaded } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { Table } from "../../kit/Table";
import { SectionTitle } from "../sections";

type Alert = Schema<"AlertSummary">;

const FORMATS = Object.entries({
  slack: "Slack", mattermost: "Mattermost", discord: "Discord", teams: "Teams", "google-chat": "Google Chat", telegram: "Telegram", ntfy: "ntfy",
  gotify: "Gotify", json: "JSON", text: "Plain text",
}).map(([value, label]) => ({ value, label }));

const isMail = (to: string) => /^mailto:|^[^:]*@[^:]*$/i.test(to);

/** The daemon's note on a test message is no warning, so it becomes a part of the text. */
const announce = (text: string, { warnings = [] }: Schema<"ChangeReceipt">) => notify([text, ...warnings].join(": "));

function AddAlert() {
  const { values, field } = useForm({ name: "", to: "", format: "", heartbeat: "" }), { name, to } = values;
  const format = isMail(to) ? undefined : values.format || undefined, heartbeat = values.heartbeat || undefined;
  const options = [format && "--format", format, heartbeat && "--heartbeat", heartbeat];
  return (
    <Dialog title="Add an alert" submit="Add alert" outcome="Kcore sends a test message, and adds the alert only if this works."
      command={command("kctl", "create", "alert", name || "NAME", "--to", to || "URL", ...options)}
      onSubmit={async () => announce(`The alert ${name} was added`, await call("createAlert", {}, { name, to, format, heartbeat }))}>
      <TextField label="Name" required placeholder="ops" {...field("name")} />
      <TextField label="Webhook or mail addresses" required placeholder="https://chat.example.org/hooks/… or ops@example.org" {...field("to")}
        hint={isMail(to) ? "Separate addresses with commas. Every host needs a configured sendmail." : "Lists show only the server of the URL."} />
      {!isMail(to) && <Select label="Format" options={[{ value: "", label: "As the URL suggests" }, ...FORMATS]} {...field("format")} />}
      <TextField label="Heartbeat URL (optional)" placeholder="https://ping.example.org/…" {...field("heartbeat")}
        hint="If all hosts are dead, none can send an alert. Kcore requests this URL once a minute, so that a service elsewhere can warn you." />
    </Dialog>
  );
}

export const addAlert = () => openDialog(<AddAlert />);

const test = async ({ name }: Alert) => announce(`${servingNode.value} has tested ${name}`, await call("testAlert", { name }));

const remove = ({ name, waiting }: Alert) => openDialog(
  <ConfirmLoss title={`Delete the alert ${name}?`} submit="Delete" command={command("kctl", "delete", "alert", name)}
    losses={["the alert, with its addresses", waiting > 0 && `${count(waiting, "message")} that the receiver has not accepted`]}
    onSubmit={async () => { await call("deleteAlert", { name }); }} />);

/** Only the sender knows why a message was refused. Other nodes see that messages wait. */
function Delivery({ of: { failure, waiting, sender } }: { of: Alert }) {
  if (failure) return <><Badge tone="bad">Failed</Badge><small class="sentence">{count(waiting, "message")} waiting: {failure}</small></>;
  if (!sender) return <Badge tone="warn">No sender</Badge>;
  return waiting > 0 ? <Badge tone="warn">{count(waiting, "message")} waiting</Badge> : <Badge tone="good">Nothing waiting</Badge>;
}

const Receiver = ({ of: { to, format, heartbeat } }: { of: Alert }) => (
  <>
    {to.replace(/^mailto:/, "")}
    <small class="sentence">{FORMATS.find(({ value }) => value === format)?.label ?? "Mail"}{heartbeat && `, heartbeat to ${heartbeat}`}</small>
  </>
);

export function Alerts() {
  const answer = useQuery("listAlerts", {}), add = <Button needs="createAlert" kind="primary" icon={Plus} onClick={addAlert}>Add alert</Button>;
  return (
    <>
      <SectionTitle>{Boolean(answer.value?.length) && add}</SectionTitle>
      <Loaded answer={answer}>
        {alerts => (
          <div class="card" id="alerts">
            <Table label="Alerts" rows={alerts} keyOf={alert => alert.name}
              columns={[
                { title: "Name", value: alert => alert.name },
                { title: "Receiver", kind: "text", cell: alert => <Receiver of={alert} /> },
                { title: "Delivery", kind: "text", cell: alert => <Delivery of={alert} /> },
                { title: "Sender", value: alert => alert.sender },
                { title: "Open problems", kind: "number", value: alert => alert.open },
              ]}
              actions={alert => <>
                <Button needs="testAlert" label={`Send a test message to ${alert.name}`} onClick={() => test(alert)}>Send a test message</Button>
                <Button needs="deleteAlert" kind="danger" label={`Delete ${alert.name}`} onClick={() => remove(alert)}>Delete</Button>
              </>}
              empty={<Empty icon={Bell} title="No alerts" action={add}>An alert sends each problem and its end to a webhook or by mail.</Empty>} />
          </div>
        )}
      </Loaded>
    </>
  );
}
