// The data that all views need, and the state of the connection.

import { batch, computed, effect, signal } from "@preact/signals";
import { get } from "./client";
import { openSocket } from "./connection";
import { refreshAll, setNodeCount, watch } from "./query";
import type { Network, Node, Schema, Vm } from "./types";

/** Together at most 5 s. After that, the page says that the daemon does not answer. */
const PULSE = 2000, PULSE_TIMEOUT = 3000;

const TICK = 1000, AFTER_EVENT = 300, RECONNECT = 3000;

/** Undefined until the lists below have arrived too. */
export const status = signal<Schema<"StatusReport">>();
export const nodes = signal<Node[]>([]);
export const vms = signal<Vm[]>([]);
export const networks = signal<Network[]>([]);

/** Why the daemon does not answer, and when it last did. While it has a value, all data is old. */
export const lost = signal<{ error: Error; since?: Date }>();

/** The node that serves the web UI. */
export const servingNode = computed(() => status.value?.node ?? "");

/** The nodes that accept VMs now. */
export const servers = computed(() => nodes.value.filter(node => node.status === "alive" && !node.witness && !node.drained));

const repeatedNames = computed(() => {
  const seen = new Set<string>();
  return new Set(vms.value.map(vm => vm.name).filter(name => seen.has(name) || !seen.add(name)));
});

/** Returns the name by which the daemon finds a VM. It includes the node if several nodes have a VM with this name. */
export const addressOf = (vm: Vm) => repeatedNames.value.has(vm.name) ? `${vm.name}@${vm.node}` : vm.name;

/** The address at which other computers reach a host. Only nodes reach an address in the mesh. */
export const hostOf = (node: Node) => node.hostAddress ?? node.address;

let answeredAt: Date | undefined;

/** Asks whether the daemon answers at all. Other questions can take longer, because other nodes answer them. */
async function pulse() {
  if (document.hidden) return;
  try {
    await get("getVersion", {}, PULSE_TIMEOUT);
    answeredAt = new Date();
    if (lost.peek()) refreshAll(true);
    lost.value = undefined;
  } catch (error) {
    lost.value = { error: error as Error, since: answeredAt };
  }
}

/** Follows the events of the node, so that changes appear at once. */
async function followEvents(after?: number) {
  let seen = after ?? await get("listEvents", { limit: "1" }).then(report => report.events[0]?.sequence, () => undefined), timer = 0;
  const socket = openSocket(`v1/events?follow=true&since=${seen ?? 0}`);
  socket.onmessage = ({ data }: MessageEvent<string>) => {
    seen = (JSON.parse(data) as Schema<"EventInfo">).sequence;
    timer ||= window.setTimeout(() => {
      timer = 0;
      if (!document.hidden) refreshAll(false, AFTER_EVENT);
    }, AFTER_EVENT);
  };
  socket.onclose = () => {
    void pulse();
    setTimeout(() => void followEvents(seen), RECONNECT);
  };
}

/** Begins to read the cluster, for as long as the page is open. */
export function connect() {
  const answers = {
    status: watch("getStatus", {}), nodes: watch("listNodes", {}), vms: watch("listVms", {}),
    networks: watch("listNetworks", { all: true, each: true }),
  };
  effect(() => {
    const report = answers.status.value.value, members = answers.nodes.value.value, guests = answers.vms.value.value, all = answers.networks.value.value;
    if (!report || !members || !guests || !all) return;
    setNodeCount(members.length);
    batch(() => { [status.value, nodes.value, vms.value, networks.value] = [report, members, guests, all]; });
  });
  addEventListener("changed", () => refreshAll(true));
  setInterval(() => document.hidden || refreshAll(), TICK);
  setInterval(() => void pulse(), PULSE);
  void pulse();
  void followEvents();
}
