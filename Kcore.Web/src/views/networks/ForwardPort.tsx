import { call, type Refusal } from "../../api/client";
import { addressOf, networks, nodes, vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Network, Vm } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Row, Select, TextField, useForm } from "../../kit/Form";
import { command } from "../../kit/format";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";
import { createNetwork } from "./CreateNetwork";
import { forwarding, serves } from "./forwarding";

const PORT = { type: "number", min: 1, max: 65535, required: true } as const, PROTOCOLS = [{ value: "tcp", label: "TCP" }, { value: "udp", label: "UDP" }];

const EXPOSURE = "The port is open on every NIC of the hosts, also on one that leads to the internet. "
  + "Everybody may connect, unless a rule of a firewall group names the port of the guest.";

const keyOf = ({ name, node }: Network) => node ? `${name} on ${node}` : name;

export const isInLan = (vm: Vm) => networks.value.some(network => network.type === "bridge" && vm.networks?.includes(network.name));

export const whyNoPorts = (vm?: Vm) => vm && isInLan(vm)
  ? `${vm.name} is in your LAN, so other computers reach it directly. For the internet, forward the port on your router to the address of the VM.`
  : `Only private networks forward ports, except for “default” and isolated ones.${vm ? ` Attach ${vm.name} to such a network.` : ""}`;

/** `only` restricts the choice of the network. */
export function ForwardPort({ vm, only }: { vm?: Vm; only?: Network }) {
  const nics = useQuery("listNics", vm ? null : {}).value;
  const able = only ? [only] : forwarding().filter(network => !vm || serves(network, vm));
  const { values, field, set } = useForm({ guest: vm?.name ?? "", network: "", node: "", port: "", to: "", protocol: "tcp" }), { guest } = values;
  const guestsOf = (network: Network) => [
    ...vms.value.filter(other => serves(network, other)),
    ...nics?.filter(nic => nic.network === network.name && (network.node ?? nic.node) === nic.node) ?? [],
  ].map(({ name }) => name);
  const network = able.find(one => keyOf(one) === values.network) ?? able.find(one => guestsOf(one).includes(guest)) ?? able[0];
  const node = network?.node ? "" : values.node;
  const rule = `${node && `${node}:`}${values.port || "PORT"}:${guest || "VM"}:${values.to || "PORT"}${values.protocol === "udp" ? "/udp" : ""}`;
  if (!network) {
    const action = !vm ? <Button needs="createNetwork" onClick={createNetwork}>Create network</Button>
      : !isInLan(vm) && <Button href={href("vms", addressOf(vm), "network")}>Show its NICs</Button>;
    return <Dialog title="Forward a port"><Warning action={action}>{whyNoPorts(vm)}</Warning></Dialog>;
  }

  const { name, node: home } = network, servers = nodes.value.filter(other => !other.witness).map(other => other.name);

  async function forward() {
    const { warnings = [], unmatched } = await call("setNetwork", { name, targetNode: home }, { publish: [rule] });
    if (unmatched) notify(`Port ${values.port} leads nowhere yet`, [`no guest of ${name} is called ${guest}`, ...warnings]);
    else notify(`Port ${values.port} is forwarded to ${guest}`, warnings);
  }

  const otherPort = ({ problem }: Refusal) => {
    const port = /^(?:[^\s:]+:)?(\d+):[^\s:]+:\d+/.exec(problem.action?.arguments?.publish ?? "")?.[1];
    return port && port !== values.port ? { label: `Use port ${port}`, run: () => set({ port }) } : undefined;
  };
  return (
    <Dialog title="Forward a port" submit="Forward" onSubmit={forward} remedy={otherPort} outcome={!home && "The port follows the guest to every node."}
      warning={<Warning>{EXPOSURE}</Warning>}
      command={command("kctl", "set", "network", name, "--publish", rule, home && "--target-node", home)}>
      {!vm && <TextField label="Guest" required suggestions={[...new Set(able.flatMap(guestsOf))]} {...field("guest")} />}
      <Row>
        <TextField label={`Port of ${home ?? "the nodes"}`} placeholder="8080" {...PORT} {...field("port")} />
        <TextField label={`Port of ${vm?.name ?? "the guest"}`} placeholder="80" {...PORT} {...field("to")} />
        <Select label="Protocol" options={PROTOCOLS} {...field("protocol")} />
      </Row>
      <Row>
        <Select label="Network" options={able.map(keyOf)} {...field("network")} value={keyOf(network)} />
        {!home && <Select label="Open it on" options={[{ value: "", label: "All nodes" }, ...servers]} {...field("node")} />}
      </Row>
    </Dialog>
  );
}
