import { lost, nodes } from "../../api/cluster";
import { useQuery } from "../../api/query";

/** Old load is never shown as current, so a node that does not answer has none. */
export function useUsage() {
  const { value, error } = useQuery("getUsage", { all: true }), alive = new Set(nodes.value.filter(node => node.status === "alive").map(node => node.name));
  return new Map(error || lost.value ? [] : value?.nodes.filter(usage => alive.has(usage.node)).map(usage => [usage.node, usage]));
}
