import { Activity, Wrench } from "lucide-preact";
import { vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Badge } from "../../kit/Badge";
import { age, capitalized, count, duration, inOwnZone } from "../../kit/format";
import { Empty, Incomplete, Loaded, Time } from "../../kit/Layout";
import { query } from "../../kit/route";
import { List, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { actorOf } from "./Events";
import "./timeline.css";

type Entry = Schema<"TimelineEntry">;

const keyOf = (event: Entry["event"]) => `${event.time}/${event.reporter}/${event.sequence}`;

const eventsOf = ({ event, incident }: Entry) => [event, ...incident?.events ?? []];

function vmsOf(entry: Entry) {
  const named = entry.incident?.objects.filter(object => object.startsWith("vm/")).map(object => object.slice("vm/".length)) ?? [];
  return [...new Set([...named, ...eventsOf(entry).flatMap(event => event.details.vm ?? [])])];
}

function Outcome({ since, incident: { planned, endedAt } }: { since: string; incident: Schema<"TimelineIncident"> }) {
  const text = endedAt ? `Ended after ${duration(Date.parse(endedAt) - Date.parse(since))}` : `For ${age(since)} so far`;
  if (planned) return <Badge tone="quiet" icon={Wrench}>Planned. {text}</Badge>;
  return <Badge tone={endedAt ? "warn" : "bad"}>{text}</Badge>;
}

function Happening({ entry: { event, incident } }: { entry: Entry }) {
  const text = inOwnZone(event.message);
  if (!incident) return <>{text}</>;
  const head = <><b>{capitalized(text)}</b> <Outcome since={event.time} incident={incident} /></>;
  const parts = incident.consequences.length + incident.events.length;
  if (parts === 0) return head;
  return (
    <details class="timeline-incident">
      <summary>{head} <small>{count(parts, "consequence")}</small></summary>
      <ul>
        {incident.consequences.map(line => <li key={line}>{inOwnZone(line)}</li>)}
        {incident.events.map(step => <li key={keyOf(step)}><Time of={step.time} isExact /> {inOwnZone(step.message)}</li>)}
      </ul>
    </details>
  );
}

const textOf = (entry: Entry) => [...eventsOf(entry).map(event => event.message), ...entry.incident?.consequences ?? []].join(" ");

const COLUMNS: Column<Entry>[] = [
  { title: "Time", order: ({ event }) => -Date.parse(event.time), cell: ({ event }) => <Time of={event.time} isExact /> },
  { title: "What happened", kind: "text", value: textOf, cell: entry => <Happening entry={entry} /> },
  { title: "User", value: ({ event }) => actorOf(event) },
];

const usersOf = ({ event: { details } }: Entry) => [details.login ?? details.user ?? []].flat();

const LIMIT = "500";

export function Timeline() {
  const vm = query.value.get("timeline-vm") || undefined, user = query.value.get("timeline-user") || undefined;
  const answer = useQuery("getTimeline", { limit: LIMIT });

  // The daemon filters before its limit. The other entries stay in the list, because they fill its menus.
  const selected = useQuery("getTimeline", vm || user ? { limit: LIMIT, vm, user } : null).value?.entries;
  const isSelected = (entry: Entry) => (!vm || vmsOf(entry).includes(vm)) && (!user || usersOf(entry).includes(user));
  const rowsOf = (entries: Entry[]) => selected ? [...selected.filter(isSelected), ...entries.filter(one => !isSelected(one))] : entries;
  const filters = [
    { name: "vm", title: "VM", valuesOf: vmsOf, further: vms.value.map(({ name }) => name) },
    { name: "user", title: "User", valuesOf: usersOf },
  ];
  return (
    <>
      <SectionTitle />
      <Loaded answer={answer}>{({ entries, missing }) => <>
        <Incomplete missing={missing} />
        <List id="timeline" label="Timeline" columns={COLUMNS} rows={rowsOf(entries)} keyOf={entry => keyOf(entry.event)} filters={filters}
          empty={<Empty icon={Activity} title="Nothing has happened yet" />} />
      </>}</Loaded>
    </>
  );
}
