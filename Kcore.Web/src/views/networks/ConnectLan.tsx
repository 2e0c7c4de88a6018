import { call } from "../../api/client";
import { networks } from "../../api/cluster";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { More, Row, TextField, useForm, type Bound } from "../../kit/Form";
import { command } from "../../kit/format";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";

export const UplinkFields = ({ uplink, vlan }: { uplink: Bound<string>; vlan: Bound<string> }) => (
  <Row>
    <TextField label="NIC or bridge of the host" placeholder="Automatic" hint="By default, the one with the address of the host." {...uplink} />
    <TextField label="VLAN" type="number" min={1} max={4094} placeholder="None" hint="The switch must pass it to the hosts." {...vlan} />
  </Row>
);

export const HostAddresses = ({ hasVlan }: { hasVlan: boolean }) => hasVlan ? <p>The addresses of the hosts stay where they are.</p> : (
  <Warning>
    If a host has its own address on this NIC, the address moves to a new bridge, one host at a time. Each host keeps its address and its connections.
    A host that loses its connection moves the address back. No file in /etc changes, and an existing bridge is used as it is.
  </Warning>
);

function ConnectLan() {
  const isTaken = networks.value.some(network => network.name === "lan");
  const { values: { name, uplink, vlan }, field } = useForm({ name: isTaken ? "" : "lan", uplink: "", vlan: "" });

  async function connect() {
    const request = { name, type: "bridge", allNodes: true, uplink: uplink || undefined, vlanId: Number(vlan) || undefined };
    const { verb, warnings } = await call("createNetwork", {}, request);
    notify(`The network ${name} ${verb === "created" ? "was created" : "exists already"}`, warnings);
    return href("networks", name);
  }

  return (
    <Dialog title="Connect VMs to my LAN" submit="Connect" onSubmit={connect} outcome="The next page shows the state of each node."
      command={command("kctl", "create", "network", name || "NAME", "--type", "bridge", "--all-nodes",
        uplink && "--uplink", uplink, vlan && "--vlan-id", vlan)}>
      <p>VMs in this network are in your LAN like any other computer. They get their addresses from its DHCP server, and keep them on every node.</p>
      <HostAddresses hasVlan={vlan !== ""} />
      <TextField label="Name of the network" required {...field("name")} />
      <More summary="Another NIC, or a VLAN"><UplinkFields uplink={field("uplink")} vlan={field("vlan")} /></More>
    </Dialog>
  );
}

export const connectLan = () => openDialog(<ConnectLan />);
