import { call } from "../../api/client";
import type { Schema } from "../../api/types";
import { Dialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { More, Select, SwitchRow, TextField, useEdit } from "../../kit/Form";
import { command } from "../../kit/format";
import { notify } from "../../kit/notices";
import { SETTINGS } from "./CreateNetwork";

type Detail = Schema<"NetworkDetail">;
type Request = Schema<"ChangeNetworkRequest">;

const SWITCHES = {
  ...SETTINGS,
  publicAccess: { label: "Public access", hint: "Every machine with a route by a host reaches the guests, also from the internet." },
};

const ENCRYPTIONS = [{ value: "wireguard", label: "WireGuard" }, { value: "none", label: "None" }];

const ADOPTIONS =
  [{ value: "any", label: "All" }, { value: "reserved", label: "Those with a reserved MAC" }, { value: "off", label: "None" }];

const presentOf = (network: Detail) => ({
  dhcp: Boolean(network.dhcp), ipv6: Boolean(network.ipv6Cidr), isolated: Boolean(network.isolated),
  enableOutboundNat: network.outboundNat,
  publicAccess: Boolean(network.publicAccess), encryption: network.encryption ?? "wireguard", adopt: network.adopt ?? "any",
  externalIp: network.externalIp ?? "", vlanRouter: network.vlanRouter ?? "", ipv6Prefix: "", uplink: "", node: "",
});

const flagsOf = (changes: Request) => Object.entries(changes).flatMap(([member, value]) => {
  const flag = `--${member.replace(/[A-Z]/g, letter => `-${letter.toLowerCase()}`)}`;
  return typeof value === "boolean" ? [value ? flag : `${flag}=false`] : [flag, String(value)];
});

const cutsOf = (changes: Request) => [
  changes.isolated && "Other networks and hosts then no longer reach the guests, and the guests no longer reach them.",
  changes.dhcp === false && "Guests that use DHCP lose their address when their lease ends.",
  changes.ipv6 === false && "Connections over IPv6 end.",
  changes.enableOutboundNat === false && "Guests then reach the outside only if your router has a route to them.",
  changes.publicAccess === false && "Machines outside then reach the guests only at forwarded ports.",
  (changes.encryption ?? changes.uplink) && "The traffic of the guests pauses for a moment.",
].flatMap(text => text || []);

export function ChangeNetwork({ network }: { network: Detail }) {
  const { values, field, changes, isChanged } = useEdit(presentOf(network), (all): Request & { node?: undefined } =>
    ({ ...all, vlanRouter: all.vlanRouter || "none", node: undefined }));
  const { name } = network, targetNode = network.node ?? (values.node || undefined), cuts = cutsOf(changes);
  const takes = (member: keyof Request) => Boolean(network.changeable?.includes(member));

  async function change() {
    notify(`The network ${name} was changed`, (await call("setNetwork", { name, targetNode }, changes)).warnings);
  }

  return (
    <Dialog title={`Change ${name}`} submit="Change" onSubmit={change} disabled={!isChanged} outcome="The guests stay attached."
      warning={cuts.length > 0 && <Warning>{cuts.join(" ")}</Warning>}
      command={command("kctl", "set", "network", name, ...flagsOf(changes), targetNode && "--target-node", targetNode)}>
      {(Object.keys(SWITCHES) as (keyof typeof SWITCHES)[]).filter(takes)
        .map(setting => <SwitchRow key={setting} {...SWITCHES[setting]} {...field(setting)} />)}
      {takes("encryption") && <Select label="Encryption between hosts" options={ENCRYPTIONS} {...field("encryption")} />}
      {takes("uplink") && (
        <TextField label="NIC or bridge of the host" placeholder={network.uplink ?? "Unchanged"} suggestions={["auto"]}
          hint="With “auto”, Kcore chooses it." {...field("uplink")} />
      )}
      {network.type === "bridge" && network.allNodes && (
        <Select label="Change it on" options={[{ value: "", label: "All nodes" }, ...network.nodes.map(({ node }) => node)]} {...field("node")} />
      )}
      {(takes("externalIp") || takes("ipv6Prefix")) && (
        <More summary="Addresses, guests of other programs">
          {takes("externalIp") && <TextField label="Only address for forwarded ports" placeholder="All" {...field("externalIp")} />}
          {takes("vlanRouter") && <TextField label="Router in the VLAN" placeholder="That of the host" {...field("vlanRouter")} />}
          {takes("ipv6Prefix") && (
            <TextField label="IPv6 prefix" placeholder={network.ipv6Cidr} hint="A /64 that your router sends to the hosts."
              {...field("ipv6Prefix")} />
          )}
          {takes("adopt") && <Select label="Accept guests of libvirt, Incus and LXC" options={ADOPTIONS} {...field("adopt")} />}
        </More>
      )}
    </Dialog>
  );
}
