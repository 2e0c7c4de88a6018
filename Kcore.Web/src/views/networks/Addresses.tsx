import { Grid3x3 } from "lucide-preact";
import { call } from "../../api/client";
import { networks } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Row, TextField, useForm } from "../../kit/Form";
import { command } from "../../kit/format";
import { Card, Loaded } from "../../kit/Layout";
import { Meter } from "../../kit/Progress";
import { Table } from "../../kit/Table";
import { numberOf, textOf } from "./subnets";
import "./networks.css";

interface Props { pool: Schema<"NetworkAddresses"> }

const KINDS = { held: "In use", reserved: "Reserved", released: "Of a deleted guest", blocked: "Not for guests", free: "Free" };

/** A larger subnet has a bar instead of a square for each address. */
const SHORTEST_PREFIX = 22;

function squaresOf(pool: Props["pool"], first: number, size: number) {
  const range = pool.dhcpRange?.split(" - ").map(numberOf), leases = new Map([...pool.leases, ...pool.parked].map(lease => [numberOf(lease.address), lease]));
  const blocked = pool.reserved.map(({ first: from, last, reason }) => ({ from: numberOf(from), to: numberOf(last), reason }));

  // Addresses are assigned in ascending order, but the lowest one comes last. Those before the next one had a guest.
  const order = (address: number) => (address - first + size - 2) % size, next = pool.next ? order(numberOf(pool.next)) : size;
  return Array.from({ length: size }, (_, i): { kind: keyof typeof KINDS; note?: string } => {
    const address = first + i, lease = leases.get(address), block = blocked.find(({ from, to }) => address >= from && address <= to);
    if (lease) return { kind: ["held", "used"].includes(lease.state) ? "held" : "reserved", note: lease.nic ?? `for new guests of ${lease.node}` };
    const [lowest = first + 1, highest = first + size - 2] = range ?? [];
    if (block || address < lowest || address > highest) return { kind: "blocked", note: block?.reason };
    return { kind: !range && order(address) < next ? "released" : "free" };
  });
}

function Picture({ pool }: Props) {
  const [base = "", prefix] = pool.subnet.split("/"), first = numberOf(base);
  if (!(Number(prefix) >= SHORTEST_PREFIX)) return <Meter part={pool.used} whole={pool.size} label="Addresses in use" />;
  const squares = squaresOf(pool, first, 2 ** (32 - Number(prefix)));
  return (
    <>
      <div class="addresses" role="img" aria-label={`${pool.used} of ${pool.size} addresses are in use`}>
        {squares.map(({ kind, note }, i) => <i key={i} class={kind} title={`${textOf(first + i)}: ${note ?? KINDS[kind]}`} />)}
      </div>
      <ul class="address-legend">
        {Object.entries(KINDS).map(([kind, text]) => squares.some(square => square.kind === kind) && <li key={kind}><i class={kind} />{text}</li>)}
      </ul>
    </>
  );
}

function Reserve({ pool: { network, next } }: Props) {
  const { values: { name, ip }, field } = useForm({ name: "", ip: "" });
  return (
    <Dialog title="Reserve an address" submit="Reserve" outcome="A new VM with this name gets the address."
      command={command("kctl", "reserve", "nic", name || "NAME", "--network", network, ip && "--ip", ip)}
      onSubmit={async () => { await call("reserveAddress", {}, { network, name, ip: ip || undefined }); }}>
      <Row><TextField label="Name of the VM" required {...field("name")} /><TextField label="Address" placeholder={next} {...field("ip")} /></Row>
    </Dialog>
  );
}

const Reclaim = ({ pool: { network } }: Props) => (
  <Dialog title="Reclaim the addresses of deleted guests?" submit="Reclaim" command={command("kctl", "network", "reclaim", network)}
    onSubmit={async () => { await call("reclaimAddresses", { name: network }); }}>
    <p>New guests can then get these addresses. A deleted VM that you restore later may find its address in use.</p>
  </Dialog>
);

export function Addresses({ network: { name, type, node } }: { network: Schema<"NetworkDetail"> }) {
  // The serving node would describe its own network of this name.
  const targetNode = networks.value.filter(network => network.name === name).length > 1 ? node : undefined;
  const answer = useQuery("listAddresses", { network: name, local: true, targetNode }), known = answer.value;
  const released = known ? known.size - known.used - known.free - known.parked.length : 0;

  // The DHCP server of a LAN assigns its addresses, so Kcore does not know which of them are free.
  if (type === "bridge" && !known?.leases.length) return null;
  return (
    <Card id="addresses" title="Addresses" icon={Grid3x3} actions={known && type === "vxlan" && <>
      {released > known.resting && <Button needs="reclaimAddresses" onClick={() => openDialog(<Reclaim pool={known} />)}>Reclaim…</Button>}
      <Button needs="reserveAddress" onClick={() => openDialog(<Reserve pool={known} />)}>Reserve an address</Button>
    </>}>
      <Loaded answer={answer}>{pool => <>
        {type === "bridge" ? <p>These addresses are fixed: {pool.leases.map(lease => lease.address).join(", ")}.</p> : <>
          <Picture pool={pool} />
          <p>{pool.used} of {pool.size} in use, {pool.free} free{released > 0 && `, ${released} of deleted guests`}.</p>
        </>}
        <Table label="Reservations" rows={pool.leases.filter(lease => lease.state === "reserved")} keyOf={lease => lease.address} empty={null}
          columns={[{ title: "Address", value: lease => lease.address }, { title: "Reserved for", value: lease => lease.nic }]}
          actions={({ address, nic }) => (
            <Button needs="unreserveAddress" label={`Release ${address}`} onClick={() => call("unreserveAddress", { network: name, name: nic })}>
              Release
            </Button>
          )} />
      </>}</Loaded>
    </Card>
  );
}
