import { useEffect, useState } from "preact/hooks";
import { get } from "../../api/client";
import type { Answer } from "../../api/query";
import type { Schema } from "../../api/types";
import type { Series } from "./schedule";

/** The disks of a NAS may have to spin up, and the daemon asks one node after the other. */
const TIMEOUT = 60_000;

/**
 * Returns the backups of a VM, latest first. Each request starts a worker that reads the share, so this does not poll.
 * It asks again when the summary changes. With null, it asks nothing.
 */
export function useBackups(schedule: string, vm: string | null, summary?: Series) {
  const [read, setRead] = useState<Answer<Schema<"SingleBackup">[]> & { key: string }>(), key = `${schedule}/${vm}`;
  useEffect(() => {
    let isCurrent = true;
    if (vm !== null) {
      get("listBackups", { name: schedule, vm }, TIMEOUT).then(
        backups => isCurrent && setRead({ key, value: backups.reverse() }), (error: Error) => isCurrent && setRead({ key, error }));
    }
    return () => { isCurrent = false; };
  }, [schedule, vm, key, summary?.latest, summary?.backups]);
  const answer: Answer<Schema<"SingleBackup">[]> = read?.key === key ? read : {};
  return answer;
}
