// How much room the nodes have for further VMs.

import { size } from "./dom.js";

/** @import { Data } from "./data.js" */

/**
 * @param {number} used
 * @param {number} whole
 */
export const freeOf = (used, whole) => `${size(whole - used)} of ${size(whole)} free`;

/**
 * The nodes that accept VMs, as the entries of a choice. The node with the most free memory comes first.
 * @param {Data} data
 */
export function nodesWithRoom(data) {
  const free = new Map(data.usage.nodes.map(n => [n.node, { memory: n.memoryBytes - n.usedMemoryBytes, disk: n.diskBytes - n.usedDiskBytes }]));
  return data.nodes.filter(n => n.status === "alive" && !n.drained && !n.witness)
    .map(n => ({ name: n.name, room: free.get(n.name) }))
    .sort((a, b) => (b.room?.memory ?? 0) - (a.room?.memory ?? 0))
    .map(({ name, room }) => ({ value: name, label: room ? `${name} (free: ${size(room.memory)} memory, ${size(room.disk)} disk)` : name }));
}
