// The forwarded ports, and the networks that can have some.

import { networks } from "../../api/cluster";
import type { Network, Schema, Vm } from "../../api/types";

export type Port = Schema<"ForwardedPort">;

export const keyOf = ({ network, networkNode, rule }: Port) => [network, networkNode, rule].join();

export const forwarding = () => networks.value.filter(network => network.canForwardPorts);

/** Several nodes can each have a network, or a VM, of one name. */
export const serves = (network: Network, vm: Vm) => Boolean(vm.networks?.includes(network.name)) && (network.node ?? vm.node) === vm.node;

export const leadsTo = (port: Port, vm: Vm) => port.guest === vm.name && (port.networkNode ?? vm.node) === vm.node;
