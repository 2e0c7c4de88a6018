// The networks that can forward ports, and their rules.

import { useQuery, type Answer } from "../../api/query";
import type { Vm } from "../../api/types";

/** `home` is the node of a nat network. Several nodes can have one with the same name. */
export interface Forwarding { name: string; home: string | undefined; rules: string[] }

export function useForwarding(): Answer<Forwarding[]> {
  const { value, error } = useQuery("listNetworks", { specs: true });
  const able = value?.filter(({ name, type, spec }) => name !== "default" && (type === "nat" || (type === "vxlan" && !spec?.isolated)));
  return { error, value: able?.map(({ name, type, spec }) => ({ name, home: type === "nat" ? spec?.targetNode : undefined, rules: spec?.publish ?? [] })) };
}

export const serves = (network: Forwarding, vm: Vm) => Boolean(vm.networks?.includes(network.name)) && (network.home ?? vm.node) === vm.node;

/** Splits the rules, which have the form `[NODE:]PORT:GUEST:PORT[/udp]`. */
export const portsOf = (network: Forwarding) => network.rules.map(rule => {
  const [address = "", protocol = "tcp"] = rule.split("/"), [to = "", guest = "", port = "", node = network.home] = address.split(":").reverse();
  return { network, rule, node, port, guest, to, protocol };
});

export type Port = ReturnType<typeof portsOf>[number];
