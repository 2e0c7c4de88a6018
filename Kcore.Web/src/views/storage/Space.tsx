import { HardDrive } from "lucide-preact";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { size } from "../../kit/format";
import { Empty, Incomplete, Link, Loaded } from "../../kit/Layout";
import { Gauge } from "../../kit/Progress";
import { List, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";

type Storage = Schema<"StorageInfo">;

function Fill({ of: { space, reason } }: { of: Storage }) {
  if (!space) return <small class="sentence">{reason}</small>;
  const { sizeBytes, freeBytes } = space;
  return <Gauge label={size(sizeBytes)} text={`${size(freeBytes)} free`} part={sizeBytes - freeBytes} whole={sizeBytes} />;
}

const part = (title: string, key: keyof Schema<"StorageSpace">): Column<Storage> =>
  ({ title, kind: "number", order: ({ space }) => space?.[key] ?? 0, cell: ({ space }) => space && size(space[key]) });

const COLUMNS: Column<Storage>[] = [
  { title: "Node", value: storage => storage.node, cell: storage => <Link page="nodes" name={storage.node} /> },
  { title: "Storage", kind: "text", value: row => row.name, cell: row => <>{row.name}<div><small>{row.path}</small></div></> },
  { title: "Space", kind: "text", order: ({ space }) => space?.freeBytes ?? 0, cell: storage => <Fill of={storage} /> },
  part("Disks", "diskBytes"), part("Snapshots", "snapshotBytes"), part("Replicas", "replicaBytes"), part("Images", "imageBytes"),
  part("Detached", "detachedBytes"),
];

/** The storages of all nodes, and what fills them. */
export function Space() {
  const answer = useQuery("listStorages", {});
  return (
    <>
      <SectionTitle />
      <Loaded answer={answer}>{({ storages, missing }) => <>
        <Incomplete missing={missing} />
        <List id="space" label="Storages" placeholder="Filter by node or storage" columns={COLUMNS} rows={storages}
          keyOf={storage => `${storage.node} ${storage.path} ${storage.name}`}
          empty={<Empty icon={HardDrive} title="No node has answered" />} />
      </>}</Loaded>
    </>
  );
}
