import { servers } from "../../api/cluster";
import { size } from "../../kit/format";
import { useUsage } from "../nodes/usage";

/** The option that leaves the choice of the node to the daemon. */
export const ANY_NODE = { value: "", label: "The node with the most free capacity" };

/** The same option for a migration, which prefers the node of a complete replica. */
export const REPLICA_NODE = { value: "", label: "The node with the replica, or with the most free capacity" };

/** The nodes that accept VMs, as the options of a choice. */
export function useNodeChoices() {
  const usages = useUsage();
  return servers.value.map(({ name }) => {
    const usage = usages.get(name);
    const free = usage && ` (free: ${size(usage.memoryBytes - usage.usedMemoryBytes)} memory, ${size(usage.diskBytes - usage.usedDiskBytes)} disk)`;
    return { value: name, label: name + (free ?? "") };
  });
}
