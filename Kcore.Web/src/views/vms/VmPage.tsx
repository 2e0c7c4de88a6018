import { Box, Monitor, SquareTerminal } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { addressOf, status, vms } from "../../api/cluster";
import { stateOf } from "../../api/findings";
import { useQuery } from "../../api/query";
import type { Schema, Vm } from "../../api/types";
import { Mark, State, toneOf } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { RemedyButton, Warning } from "../../kit/Failure";
import { age, inOwnZone, listOf, size } from "../../kit/format";
import { Empty, Loaded, PageHead, Tabs } from "../../kit/Layout";
import { Menu, allowed } from "../../kit/Menu";
import { Progress } from "../../kit/Progress";
import { href, route } from "../../kit/route";
import { RecentEvents } from "../activity/Events";
import { VmBackups } from "../backups/VmBackups";
import { VmFirewall } from "../firewall/VmFirewall";
import { VmNetwork } from "../networks/VmNetwork";
import { furtherActions, powerActions } from "./actions";
import { Hardware } from "./Hardware";
import { Snapshots } from "./Snapshots";
import { Summary } from "./Summary";
import { capacityOf, isOff, isOn, isTroubled, sizeLine, systemOf } from "./vm";
import { Labels } from "./Labels";
import "./vm.css";

const PARENT = { title: "Virtual machines", href: "#/vms" };

const TABS = ["Summary", "Hardware", "Network", "Firewall", "Snapshots", "Backups", "Activity"];

function Age({ of }: { of: string }) {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTicks(ticks => ticks + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return <>{age(of)}</>;
}

function Head({ vm, detail }: { vm: Vm; detail: Schema<"VmDetail"> | undefined }) {
  const system = systemOf(detail?.disks[0]?.image), name = addressOf(vm), hasScreen = Boolean(detail?.spec?.os);
  const facts = [vm.description, system && `${system.title} ${system.version}`, `${sizeLine(capacityOf(vm))} memory`, `${size(vm.diskBytes)} disk`];
  return (
    <PageHead title={vm.name} parent={PARENT} symbol={system?.title.charAt(0) ?? <Box />}
      badge={<><State of={stateOf(vm)} /><Labels of={vm} /></>}
      subtitle={<>{facts.filter(Boolean).join(" · ")}{vm.startedAt && isOn(vm) && <> · up <Age of={vm.startedAt} /></>}</>}>
      {isOn(vm) && hasScreen && <Button needs="openScreen" kind="primary" icon={Monitor} href={href("screen", name)}>VNC console</Button>}
      {isOn(vm) && <Button needs="openConsole" kind={hasScreen ? undefined : "primary"} icon={SquareTerminal} href={href("console", name)}>Console</Button>}
      {allowed(powerActions([vm])).map(({ label, icon, needs, run }) =>
        <Button key={label} needs={needs} kind={isOff(vm) ? "primary" : undefined} icon={icon} onClick={run}>{label}</Button>)}
      <Menu label="More actions" look="button square" items={furtherActions(vm)} />
    </PageHead>
  );
}

/** Says why the VM does not run, with the remedy of its finding. */
function Trouble({ vm }: { vm: Vm }) {
  const action = status.value?.findings?.flatMap(finding => finding.vms ?? []).find(affected => affected.name === vm.name && affected.action)?.action;
  return !vm.reason ? null : (
    <div class={`callout ${isTroubled(vm) ? toneOf(vm.state) : "warn"}`} id="reason">
      <Mark tone={isTroubled(vm) ? toneOf(vm.state) : "warn"} /><div>{inOwnZone(vm.reason)}</div>
      {vm.state === "Failed" && <Button needs="setVm" href={href("vms", addressOf(vm), "hardware")}>Show its hardware</Button>}
      {action?.operation !== "getVm" && <RemedyButton action={action} isPrimary={!isOn(vm) && !isOff(vm)} />}
    </div>
  );
}

/** @param name Has the node after an `@` if several nodes have a VM with this name. */
export function VmPage({ name }: { name: string }) {
  const [plain = "", node] = name.split("@"), vm = vms.value.find(one => one.name === plain && (!node || one.node === node)), { tab } = route.value;
  const answer = useQuery("getVm", vm ? { name: addressOf(vm) } : null), detail = answer.value;
  if (!vm) {
    return <><PageHead title={name} parent={PARENT} /><div class="card"><Empty icon={Box} title="There is no such VM" /></div><VmBackups name={plain} /></>;
  }

  const hrefOf = (title: string) => title === TABS[0] ? href("vms", name) : href("vms", name, title.toLowerCase());
  const current = TABS.find(title => title.toLowerCase() === tab) ?? "Summary";
  return (
    <>
      <Head vm={vm} detail={detail} />
      <Tabs tabs={TABS.map(title => ({ title, href: hrefOf(title) }))} current={hrefOf(current)} />
      <Trouble vm={vm} />
      {vm.needsRestart && <Warning><p id="needs-restart">Needs a restart for its new {listOf(vm.needsRestart)}.</p></Warning>}
      {detail?.progress && <Progress of={detail.progress} />}
      {current === "Summary" && <Summary vm={vm} detail={detail} />}
      {current === "Summary" && detail?.warnings.map(text => <Warning key={text}>{text}</Warning>)}
      {current === "Hardware" && <Loaded answer={answer}>{known => <Hardware vm={vm} detail={known} />}</Loaded>}
      {current === "Network" && <Loaded answer={answer}>{known => <VmNetwork vm={vm} detail={known} />}</Loaded>}
      {current === "Firewall" && <VmFirewall vm={vm} />}
      {current === "Snapshots" && <Loaded answer={answer}>{known => <Snapshots vm={vm} detail={known} />}</Loaded>}
      {current === "Backups" && <VmBackups name={vm.name} />}
      {current === "Activity" && <RecentEvents of={{ all: true, brief: true, vm: vm.name }} />}
    </>
  );
}
