// The paths through the mesh: their texts, and a list.

import type { Schema } from "../../api/types";
import { Badge } from "../../kit/Badge";
import { count } from "../../kit/format";
import { Link } from "../../kit/Layout";
import { List } from "../../kit/Table";

type Path = Schema<"MeshPath">;
export type MeshRow = Path & { from: string };

function kindOf({ kind, relay }: Path) {
  if (kind === "relayed") return relay ? `Relayed by ${relay}` : "Relayed";
  return kind === "direct" ? "Direct" : "No path";
}

const roundTripOf = ({ roundTripSeconds }: Path) => roundTripSeconds === undefined ? "" : `${(1000 * roundTripSeconds).toFixed(1)} ms`;

export const meshPathText = (path: Path) =>
  [kindOf(path), path.endpoint, roundTripOf(path), !path.answers && path.kind !== "none" && "no answer"].filter(Boolean).join(", ");

/** Each direction of a pair is a path of its own. */
export function meshSummary(usages: Schema<"NodeUsage">[]) {
  const sum = (kind: "direct" | "relayed" | "unanswered") => usages.reduce((total, { mesh }) => total + (mesh?.[kind] ?? 0), 0);
  const all = sum("direct") + sum("relayed") + sum("unanswered"), listed = usages.flatMap(({ mesh }) => mesh?.paths ?? []).length;
  if (all === 0) return "";
  return ` The mesh has ${count(all, "path")}: ${sum("direct")} direct, ${sum("relayed")} relayed `
    + `and ${sum("unanswered")} without an answer.`
    + (listed < all ? ` The list has only ${listed} of them: those relayed or without an answer, at most 12 for each node.` : "");
}

export function MeshPathList({ rows }: { rows: MeshRow[] }) {
  return rows.length > 0 && (
    <List id="mesh-paths" label="Paths in the mesh" placeholder="Node" rows={rows}
      keyOf={path => `${path.from} ${path.to}`} empty={null} columns={[
      { title: "From", value: path => path.from, cell: path => <Link page="nodes" name={path.from} /> },
      { title: "To", value: path => path.to, cell: path => <Link page="nodes" name={path.to} /> },
      { title: "Path", value: kindOf },
      { title: "Endpoint", value: path => path.endpoint ?? "" },
      { title: "Round trip", value: roundTripOf, order: path => path.roundTripSeconds ?? Number.MAX_VALUE },
      {
        title: "State", value: path => path.answers ? "Answers" : "No answer",
        cell: path => path.answers ? <Badge tone="good">Answers</Badge> : <Badge tone="bad">No answer</Badge>,
      },
    ]} />
  );
}
