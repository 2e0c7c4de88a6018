import { call } from "../../api/client";
import type { Schema } from "../../api/types";
import { Dialog } from "../../kit/Dialog";
import { Select, SwitchRow, TextField, useForm } from "../../kit/Form";
import { command } from "../../kit/format";
import { notify } from "../../kit/notices";
import { isOnAllNodes } from "./choices";
import { SETTINGS } from "./CreateNetwork";

type Setting = keyof typeof SETTINGS;

const FLAGS: Record<Setting, string> = { dhcp: "--dhcp", ipv6: "--ipv6", isolated: "--isolated", enableOutboundNat: "--enable-outbound-nat" };

const settingsOf = ({ type, allNodes }: Schema<"NetworkDetail">): Setting[] =>
  type === "vxlan" ? ["dhcp", "ipv6", "isolated", "enableOutboundNat"]
    : type !== "bridge" ? ["ipv6", "enableOutboundNat"] : allNodes ? [] : ["enableOutboundNat"];

/** The node that tells networks of one name apart. */
export const homeOf = (network: Schema<"NetworkDetail">) => isOnAllNodes(network) ? undefined : network.nodes[0]?.node;

export function ChangeNetwork({ network }: { network: Schema<"NetworkDetail"> }) {
  const before = { dhcp: Boolean(network.dhcp), ipv6: Boolean(network.ipv6Cidr), isolated: Boolean(network.isolated), enableOutboundNat: network.outboundNat };
  const { values, field } = useForm({ ...before, uplink: "", node: "" }), { name } = network, { uplink } = values;
  const changed = settingsOf(network).filter(setting => values[setting] !== before[setting]), targetNode = homeOf(network) ?? (values.node || undefined);

  async function change() {
    const request = { ...Object.fromEntries(changed.map(setting => [setting, values[setting]])), uplink: uplink || undefined };
    notify(`The network ${name} was changed`, (await call("setNetwork", { name, targetNode }, request)).warnings);
  }

  return (
    <Dialog title={`Change ${name}`} submit="Change" onSubmit={change} disabled={changed.length === 0 && !uplink} outcome="The guests stay attached."
      command={command("kctl", "set", "network", name, ...changed.map(setting => FLAGS[setting] + (values[setting] ? "" : "=false")),
        uplink && "--uplink", uplink, targetNode && "--target-node", targetNode)}>
      {settingsOf(network).map(setting => <SwitchRow key={setting} {...SETTINGS[setting]} {...field(setting)} />)}
      {["bridge", "nat"].includes(network.type) && (
        <TextField label="NIC or bridge of the host" placeholder={network.uplink ?? "Unchanged"} suggestions={["auto"]}
          hint="With “auto”, Kcore chooses it." {...field("uplink")} />
      )}
      {network.type === "bridge" && network.allNodes && (
        <Select label="Change it on" options={[{ value: "", label: "All nodes" }, ...network.nodes.map(({ node }) => node)]} {...field("node")} />
      )}
    </Dialog>
  );
}
