import { call } from "../../api/client";
import { hostOf, networks, nodes, servingNode } from "../../api/cluster";
import type { Schema } from "../../api/types";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Checkbox, More, Radios, Row, Select, TextField, useForm } from "../../kit/Form";
import { command } from "../../kit/format";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";
import { HostAddresses, UplinkFields } from "./ConnectLan";
import { freeGateway } from "./subnets";

type Request = Schema<"CreateNetworkRequest">;

const TYPES = [
  { value: "vxlan", label: "Private, on all nodes", hint: "vxlan: your LAN reaches the guests by port forwarding." },
  { value: "lan", label: "Your LAN or a VLAN, on all nodes", hint: "bridge: the guests are like any other computer there." },
  { value: "nat", label: "Private, on one node", hint: "nat: without live migration and high availability." },
  { value: "bridge", label: "The LAN of a NIC of one node", hint: "bridge: for a LAN that the other nodes do not have." },
];

const ENCRYPTIONS = [{ value: "", label: "As set for the cluster" }, { value: "wireguard", label: "WireGuard" }, { value: "none", label: "None" }];

/** The settings that a user can also change later. */
export const SETTINGS = {
  dhcp: { label: "DHCP", hint: "Guests without cloud-init need it, such as Windows or an installer." },
  ipv6: { label: "IPv6", hint: "Each guest has an IPv6 address in addition. A VM gets it at its next start." },
  isolated: { label: "Isolated", hint: "Blocks traffic to and from other networks and hosts. An isolated network forwards no ports." },
  enableOutboundNat: { label: "Outbound NAT", hint: "Guests use the address of their host for outgoing connections." },
};

function commandOf(request: Request) {
  const { gatewayIp, targetNode, uplink, vlanId, encryption } = request;
  const options = Object.entries({ "gateway-ip": gatewayIp, "target-node": targetNode, uplink, "vlan-id": vlanId, encryption });
  return command("kctl", "create", "network", request.name || "NAME", "--type", request.type, request.allNodes && "--all-nodes",
    ...options.flatMap(([flag, value]) => value ? [`--${flag}`, String(value)] : []),
    request.dhcp && "--dhcp", request.ipv6 && "--ipv6", request.isolated && "--isolated");
}

function CreateNetwork() {
  const hosts = nodes.value.filter(node => node.status === "alive" && !node.witness).map(node => node.name);
  const { values, field } = useForm({
    name: "", type: "vxlan", gateway: freeGateway(networks.value, nodes.value.map(hostOf)),
    router: "", uplink: "", vlan: "", encryption: "",
    node: hosts.find(name => name === servingNode.value) ?? hosts[0] ?? "", dhcp: true, ipv6: false, isolated: false,
  });
  const { name, type } = values, isBridge = type === "lan" || type === "bridge", isLocal = type === "nat" || type === "bridge";
  const request: Request = {
    name,
    targetNode: isLocal ? values.node : undefined,
    ...isBridge ? { type: "bridge", uplink: values.uplink || undefined, vlanId: Number(values.vlan) || undefined }
      : { type, gatewayIp: values.gateway, ipv6: values.ipv6 || undefined },
    ...type === "lan" && { allNodes: true },
    ...type === "bridge" && { gatewayIp: values.router },
    ...type === "vxlan" && { dhcp: values.dhcp || undefined, isolated: values.isolated || undefined, encryption: values.encryption || undefined },
  };

  async function create() {
    const { verb, warnings } = await call("createNetwork", {}, request);
    notify(`The network ${name} ${verb === "created" ? "was created" : "exists already"}`, warnings);
    const isRepeated = isLocal && networks.value.some(other => other.name === name && other.node !== values.node);
    return href("networks", isRepeated ? `${name}@${values.node}` : name);
  }

  return (
    <Dialog title="Create a network" submit="Create" onSubmit={create} command={commandOf(request)} outcome="Type and subnet cannot change later.">
      <TextField label="Name" required autofocus {...field("name")} />
      <Radios label="Type" options={TYPES} {...field("type")} />
      {type !== "lan" && (
        <Row>
          {isBridge ? <TextField label="Gateway of the LAN" required placeholder="192.168.7.1/24" {...field("router")} />
            : <TextField label="Gateway and subnet" required hint="Choose a subnet that your LAN does not use." {...field("gateway")} />}
          {isLocal && <Select label="Node" options={hosts} {...field("node")} />}
        </Row>
      )}
      {isBridge && <UplinkFields uplink={field("uplink")} vlan={field("vlan")} />}
      {type === "lan" && <HostAddresses hasVlan={values.vlan !== ""} />}
      {type === "nat" && <Checkbox {...SETTINGS.ipv6} {...field("ipv6")} />}
      {type === "vxlan" && <>
        <Checkbox {...SETTINGS.dhcp} {...field("dhcp")} />
        <More summary="IPv6, isolation, encryption">
          <Checkbox {...SETTINGS.ipv6} {...field("ipv6")} />
          <Checkbox {...SETTINGS.isolated} {...field("isolated")} />
          <Select label="Encryption between hosts" options={ENCRYPTIONS} {...field("encryption")} />
        </More>
      </>}
    </Dialog>
  );
}

export const createNetwork = () => openDialog(<CreateNetwork />);
