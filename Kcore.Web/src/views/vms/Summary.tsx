import { ExternalLink, Globe, SquareTerminal } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { send } from "../../api/client";
import { addressOf, hostOf, networks, nodes } from "../../api/cluster";
import type { Schema, Vm } from "../../api/types";
import { may } from "../../api/user";
import { Button, CopyButton } from "../../kit/Button";
import { openDialog } from "../../kit/Dialog";
import { Card, Columns, Fact, Facts } from "../../kit/Layout";
import { href } from "../../kit/route";
import { LastBackup } from "../backups/VmBackups";
import { Load } from "../Load";
import { forwardPort } from "../networks/Ports";
import { Learnt } from "../networks/NicAddresses";
import { ChangeLogin } from "./Hardware";
import { HighAvailability } from "./HighAvailability";
import { InheritedGroups } from "./InheritedGroups";
import { capacityOf, isOn, systemOf } from "./vm";
import { VmDoctor } from "./VmDoctor";

interface Props { vm: Vm; detail: Schema<"VmDetail"> | undefined }

const LOG_INTERVAL = 10_000, LOG_LINES = 4, URLS_MAX = 4;

// eslint-disable-next-line no-control-regex -- The console has escape sequences of terminals.
const CONTROLS = /\x1b(\[[0-?]*[ -/]*[@-~]|.)|[\x00-\x09\x0b-\x1f]/g;

/** The last lines of the serial console. */
function LastOutput({ name }: { name: string }) {
  const [text, setText] = useState("");
  useEffect(() => {
    const read = () => document.hidden || void send("getVmLog", { name }).then(response => response.text()).then(setText, () => setText(""));
    const timer = setInterval(read, LOG_INTERVAL);
    read();
    return () => clearInterval(timer);
  }, [name]);
  return (
    <Card id="output" title="Console" icon={SquareTerminal} actions={<Button kind="link" href={href("console", name)} label="Open the console">Open</Button>}>
      <pre class="output">{text.slice(-4000).replace(CONTROLS, "").trimEnd().split("\n").slice(-LOG_LINES).join("\n") || "No output."}</pre>
    </Card>
  );
}

function Access({ vm, detail }: Props) {
  const [name = ""] = vm.networks ?? [], isLan = networks.value.some(network => network.name === name && network.type === "bridge");
  const jump = isLan ? undefined : nodes.value.filter(node => node.name === vm.node).map(hostOf)[0];
  const user = systemOf(detail?.disks[0]?.image)?.user;
  const ssh = vm.address && `ssh ${jump ? `-J root@${jump} ` : ""}${user ? `${user}@` : ""}${vm.address}`, dns = `${vm.name}.${name}.kcore.internal`;
  const urls = detail?.published?.flatMap(({ rule, urls = [] }) => urls.slice(0, URLS_MAX).map(url => ({ url, port: rule.split(":").at(-1) }))) ?? [];
  const lacksKey = detail?.disks[0]?.image && !detail.spec?.hardware && !detail.spec?.sshKeys?.length && !detail.spec?.userData;
  const addKey = lacksKey
    && <Button needs="setVm" kind="link" onClick={() => openDialog(<ChangeLogin vm={vm} detail={detail} />)}>Add a key</Button>;
  return (
    <Card id="access" title="Access" icon={Globe}
      actions={!isLan && <Button needs="setNetwork" kind="link" onClick={() => forwardPort(vm)}>Forward a port</Button>}>
      <Facts>
        {urls.map(({ url, port }, i) => (
          <Fact key={url} name={i === 0 ? "Port forwarding" : ""} action={<CopyButton text={url} />}>
            {/^https?:/.test(url) ? <a class="inline" href={url} target="_blank" rel="noreferrer">{url}<ExternalLink /></a> : url}
            {" "}<small>to port {port}</small>
          </Fact>
        ))}
        <Fact name="Address" action={vm.address && <CopyButton text={vm.address} />}>
          {vm.address ?? (isLan ? "From the DHCP server" : "None yet")} {vm.address && vm.addressLearnt && <Learnt />}
          {" "}{name && <small>in the network “{name}”</small>}
        </Fact>
        <Fact name="IPv6" action={vm.ipv6Address && <CopyButton text={vm.ipv6Address} />}>{vm.ipv6Address}</Fact>
        <Fact name="MAC">{isLan && detail?.nics[0]?.mac}</Fact>
        <Fact name="Name for guests" action={<CopyButton text={dns} />}>{!isLan && name && dns}</Fact>
        <InheritedGroups vm={vm} groups={detail?.spec?.inheritedGroups} />
        <Fact name="SSH" action={<>{addKey}{ssh && <CopyButton text={ssh} />}</>}>
          {ssh ? <code>{ssh}</code> : "The command appears when the guest has an address."}
        </Fact>
      </Facts>
    </Card>
  );
}

export const Summary = ({ vm, detail }: Props) => (
  <>
    <Columns><HighAvailability vm={vm} detail={detail} />{may("getVmLog") && <LastOutput name={addressOf(vm)} />}</Columns>
    <Columns><Access vm={vm} detail={detail} /><LastBackup vm={vm} /></Columns>
    <VmDoctor key={[vm.id, vm.state, vm.node, vm.startedAt, JSON.stringify(detail?.spec)].join()} name={addressOf(vm)} />
    {isOn(vm) && <Load node={vm.node} guest={vm.name} capacity={capacityOf(vm)} />}
  </>
);
