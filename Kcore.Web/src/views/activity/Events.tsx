import { Activity } from "lucide-preact";
import { nodes } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Params, Schema } from "../../api/types";
import { Mark, type Tone } from "../../kit/Badge";
import { inOwnZone } from "../../kit/format";
import { Card, Empty, Incomplete, Loaded, Time } from "../../kit/Layout";
import { List, Table, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";

type Event = Schema<"EventInfo">;

/** The first pattern that matches the type of an event gives its tone. */
const TONES: [Tone, RegExp][] = [
  ["good", /Solved|Alive|HostBack|PathRestored|Reconnected|Agreed|Cleared|Resumed|Undrained|Ready|Started/],
  ["bad", /ProblemFound|Failed|Dead|Broken|Silent|Isolated|Conflict|Diverged|Damaged|Frozen|GivenUp|Paused|Lost|Blocks/],
  ["warn", /Suspected|Degraded|TooSmall|Orphaned|Aborted|UpgradeNeeded|Drift|Spoofing|Killed|TakenOver|Kept|Drained/],
];

const EMPTY = <Empty icon={Activity} title="No events" />;

const keyOf = (event: Event) => `${event.reporter}/${event.sequence}`;

/** The node that an event is about, or the one that reports it. */
const placeOf = (event: Event) => nodes.value.find(node => node.id === event.node)?.name ?? event.reporter;

/** Who has caused an event, in the words of `kctl events`. */
export const actorOf = ({ details: { user, login, userNode, via } }: Event) =>
  user && `${login ? `${login} as ` : ""}${user}${userNode ? ` on ${userNode}` : ""}${via === "page" ? ", web UI" : ""}`;

/** Identifies the finding of an event. Older nodes record no kind, but the same message for a problem and its end. */
const problemOf = ({ reporter, message, details: { check, kind, object } }: Event) => [reporter, check, kind || message, object].join();

/** A problem that a later event has solved loses its colour. */
function columnsOf(events: Event[]): Column<Event>[] {
  const solutions = events.filter(event => event.type === "ProblemSolved");

  function message(event: Event) {
    const isOver = event.type === "ProblemFound"
      && solutions.some(later => later.sequence > event.sequence && problemOf(later) === problemOf(event));
    const tone = isOver ? undefined : TONES.find(([, types]) => types.test(event.type))?.[0];
    const text = `${event.type === "ProblemSolved" ? "Solved: " : ""}${inOwnZone(event.message)}${isOver ? " (solved)" : ""}`;
    return <span class="inline">{tone && <Mark tone={tone} />}{text}</span>;
  }

  return [
    { title: "Time", order: event => -Date.parse(event.time), cell: event => <Time of={event.time} isExact /> },
    { title: "Event", kind: "text", value: event => `${event.message} ${event.type}`, cell: message },
    { title: "Node", value: placeOf },
    { title: "User", value: actorOf },
  ];
}

/** The latest events of a VM or a node. */
export function RecentEvents({ of }: { of: Params<"listEvents"> }) {
  const answer = useQuery("listEvents", { limit: "20", ...of });
  return (
    <Card id="events" title="Recent events">
      <Loaded answer={answer}>
        {({ events }) => <Table label="Recent events" columns={columnsOf(events)} rows={[...events].reverse()} keyOf={keyOf} empty={EMPTY} />}
      </Loaded>
    </Card>
  );
}

export function Events() {
  const answer = useQuery("listEvents", { all: true, brief: true, limit: "500" });
  return (
    <>
      <SectionTitle />
      <Loaded answer={answer}>{({ events, missing }) => <>
        <Incomplete missing={missing} />
        <List id="events" label="Events" columns={columnsOf(events)} rows={events} keyOf={keyOf} empty={EMPTY}
          filters={[{ name: "type", title: "Type", valuesOf: event => [event.type] }]} />
      </>}</Loaded>
    </>
  );
}
