// The nodes, their guests, and the state of the paths between them.

import { Waypoints, Wrench } from "lucide-preact";
import { addressOf, networks, nodes, vms } from "../../api/cluster";
import { stateOf } from "../../api/findings";
import { useQuery } from "../../api/query";
import type { Node } from "../../api/types";
import { Badge, Mark, toneOf, wordOf } from "../../kit/Badge";
import { Options } from "../../kit/Form";
import { compare, count, listOf } from "../../kit/format";
import { Card, Link } from "../../kit/Layout";
import { href, query, setQuery } from "../../kit/route";
import { List } from "../../kit/Table";
import { SectionTitle } from "../sections";
import { ADVERTISED, countFaulty, isDead, LinkLines, LinkList } from "./Links";
import { MeshPathList, meshPathText, meshSummary, type MeshRow } from "./MeshPaths";
import { useUsage } from "./usage";
import "./nodes.css";

/** Up to `BOXES_MAX` nodes name their guests, and up to `RING_MAX` show all paths. More nodes are a grid with only the faulty paths. */
const BOXES_MAX = 6, RING_MAX = 12, GUESTS_MAX = 4, LINES_MAX = 200;

const PATHS = {
  works: { tone: "good", text: "Works" },
  relayed: { tone: "relayed", text: "Relayed by another node" },
  small: { tone: "warn", text: "Only small packets pass" },
  broken: { tone: "bad", text: "No packets pass" },
  unknown: { tone: "quiet", text: "Not known" },
} as const;

interface Path { from: string; to: string; state: keyof typeof PATHS; inMesh?: MeshRow[] }
interface Fault extends Path { state: "broken" | "small" }
interface Guest { name: string; href: string; state: string }

/** In percent of the picture. */
interface Place { x: number; y: number }

function onRing(index: number, total: number): Place {
  if (total < 3) return { x: total === 1 ? 50 : 100 * index, y: 50 };
  if (total === 3) return index === 0 ? { x: 50, y: 0 } : { x: index === 1 ? 100 : 0, y: 100 };
  const angle = 2 * Math.PI * index / total;
  return { x: 50 + 50 * Math.sin(angle), y: 50 - 50 * Math.cos(angle) };
}

/** The VMs and the other guests of each node. With a network, only its guests. */
function useGuests(network: string) {
  const nics = useQuery("listNics", {}).value ?? [], guests = new Map(nodes.value.map(node => [node.name, new Map<string, Guest>()]));
  for (const { name, node } of nics.filter(nic => !network || nic.network === network)) {
    guests.get(node)?.set(name, { name, href: "#/nics", state: "Running" });
  }
  for (const vm of vms.value.filter(other => !network || other.networks?.includes(network))) {
    guests.get(vm.node)?.set(vm.name, { name: vm.name, href: href("vms", addressOf(vm)), state: stateOf(vm) });
  }
  return guests;
}

function Box({ node, guests, place, look }: { node: Node; guests: Guest[]; place: Place | undefined; look: string }) {
  const word = node.rebootingUntil ? "rebooting" : node.status;
  const isAlive = word === "alive", isDrained = isAlive && node.drained, tone = isDrained ? "warn" : toneOf(word);
  const state = isDrained ? "Maintenance mode" : isAlive ? "Online" : word === "dead" ? "Down" : wordOf(word);
  const content = node.witness ? "Witness" : count(guests.length, "guest"), label = `${node.name}: ${state}, ${content}`;
  const shown = look === "boxes" ? guests.sort((a, b) => Number(toneOf(b.state) === "bad") - Number(toneOf(a.state) === "bad")).slice(0, GUESTS_MAX) : [];
  return (
    <div class={`map-node ${isAlive ? "" : "absent"}`} style={{ left: `${place?.x}%`, top: `${place?.y}%` }}>
      <a href={href("nodes", node.name)} title={label} aria-label={label}>
        <Mark tone={tone} icon={isDrained ? Wrench : undefined} />{look !== "grid" && <b>{node.name}</b>}
      </a>
      {look !== "grid" && <small>{tone === "good" ? content : state}</small>}
      {shown.length > 0 && (
        <ul>
          {shown.map(guest => (
            <li key={guest.name}>
              <a href={guest.href} title={wordOf(guest.state)}><Mark tone={toneOf(guest.state)} /><span>{guest.name}</span></a>
              {guest.state !== "Running" && <small>{wordOf(guest.state).toLowerCase()}</small>}
            </li>
          ))}
          {guests.length > shown.length && <li><small>{guests.length - shown.length} more</small></li>}
        </ul>
      )}
    </div>
  );
}

export function NodeMap() {
  const all = [...nodes.value].sort((a, b) => compare(a.name, b.name)), usages = useUsage(), network = query.value.get("network") ?? "";
  const guests = useGuests(network), look = all.length > RING_MAX ? "grid" : all.length > BOXES_MAX ? "ring" : "boxes";
  const columns = Math.min(matchMedia("(max-width: 720px)").matches ? 12 : 32, Math.ceil(Math.sqrt(3 * all.length))), rows = Math.ceil(all.length / columns);
  const places = new Map(all.map(({ name }, i): [string, Place] =>
    [name, look === "grid" ? { x: 100 * (i % columns + .5) / columns, y: 100 * (Math.floor(i / columns) + .5) / rows } : onRing(i, all.length)]));

  const down = new Set(all.filter(node => node.status !== "alive").map(node => node.name));
  const faults = [...usages.values()].flatMap(({ node, paths }) => paths.filter(({ to }) => places.has(to) && !down.has(to))
    .map(({ to, state }): Fault => ({ from: node, to, state: state === "broken" ? "broken" : "small" })));
  const meshRows = [...usages.values()].flatMap(({ node, mesh }) => (mesh?.paths ?? []).map(path => ({ ...path, from: node })));
  const between = (from: string, to: string): Path => {
    const joins = (path: { from: string; to: string }) => [from, to].includes(path.from) && [from, to].includes(path.to);
    const own = faults.filter(joins), inMesh = meshRows.filter(joins);
    const isBroken = down.has(from) || down.has(to) || own.some(path => path.state === "broken") || isDead(all, from, to, ADVERTISED);
    if (isBroken || inMesh.some(path => !path.answers)) return { from, to, inMesh, state: "broken" };
    if (own.length > 0) return { from, to, inMesh, state: "small" };
    if (inMesh.some(path => path.kind === "relayed")) return { from, to, inMesh, state: "relayed" };
    return { from, to, inMesh, state: usages.has(from) || usages.has(to) ? "works" : "unknown" };
  };
  const unanswered = meshRows.filter(({ from, to, answers }) => !answers && places.has(to) && !down.has(to)
    && !faults.some(fault => fault.from === from && fault.to === to)).map(({ from, to }): Fault => ({ from, to, state: "broken" }));
  const faulty = [...faults, ...unanswered];
  const lines: Path[] = look === "grid"
    ? faulty.slice(0, LINES_MAX)
    : all.flatMap((a, i) => all.slice(i + 1).map(b => between(a.name, b.name)));
  const silent = all.filter(node => !down.has(node.name) && !usages.has(node.name)).map(node => node.name);
  const faultyLinks = countFaulty(all), drawn = [...lines.map(line => line.state), faultyLinks > 0 && look === "boxes" && "broken"];
  const reported = [faulty.length > 0 && count(faulty.length, "faulty path"), faultyLinks > 0 && count(faultyLinks, "faulty link")]
    .filter(Boolean).join(" and ");
  return (
    <>
      <SectionTitle />
      <Card id="map" title="Paths between nodes" icon={Waypoints} actions={
        <select aria-label="Show the guests of" value={network} onChange={event => setQuery("network", event.currentTarget.value)}>
          <Options of={[{ value: "", label: "Guests of all networks" }, ...new Set(networks.value.map(({ name }) => name))]} />
        </select>
      }>
        <div class={`map ${look} ${all.length < 3 ? "flat" : ""}`}
          style={{ height: look === "grid" ? `${rows * (all.length > 100 ? 30 : 48)}px` : undefined }}>
          <svg aria-hidden="true">
            {lines.map(({ from, to, state, inMesh = [] }) => (
              <line key={`${from} ${to}`} class={PATHS[state].tone} data-path={`${from} ${to}`} data-state={state}
                x1={`${places.get(from)?.x}%`} y1={`${places.get(from)?.y}%`} x2={`${places.get(to)?.x}%`} y2={`${places.get(to)?.y}%`}>
                {inMesh.length > 0 && <title>{inMesh.map(path => `${path.from} to ${path.to}: ${meshPathText(path)}`).join("\n")}</title>}
              </line>
            ))}
            {look === "boxes" && <LinkLines nodes={all} places={places} />}
          </svg>
          {all.map(node => <Box key={node.id} node={node} guests={[...guests.get(node.name)?.values() ?? []]} place={places.get(node.name)} look={look} />)}
        </div>
        <ul class="map-legend">
          {Object.entries(PATHS).map(([state, { tone, text }]) => drawn.includes(state)
            && <li key={state}><svg aria-hidden="true"><line class={tone} x1="0" y1="4" x2="28" y2="4" /></svg>{text}</li>)}
          {look === "grid" && <li>Each mark is a node. Only faulty paths have a line.</li>}
        </ul>
        <p id="map-summary">
          {down.size > 0 && `Not reachable: ${listOf([...down])}. `}{silent.length > 0 && `No report from ${listOf(silent)}. `}
          {reported ? `The nodes report ${reported}.` : `No node reports a faulty path${down.size > 0 ? " to the others" : ""}.`}
          {meshSummary([...usages.values()])}
        </p>
      </Card>
      <LinkList nodes={all} />
      {faulty.length > 0 && (
        <List id="paths" label="Faulty paths" placeholder="Node" rows={faulty}
          keyOf={path => `${path.from} ${path.to}`} empty={null} columns={[
          { title: "From", value: path => path.from, cell: path => <Link page="nodes" name={path.from} /> },
          { title: "To", value: path => path.to, cell: path => <Link page="nodes" name={path.to} /> },
          { title: "State", value: path => PATHS[path.state].text, cell: ({ state }) => <Badge tone={PATHS[state].tone}>{PATHS[state].text}</Badge> },
        ]} />
      )}
      <MeshPathList rows={meshRows} />
    </>
  );
}
