// What users can do with one VM, and with several.

import { Archive, ArrowRightLeft, Camera, CopyPlus, Disc3, Pencil, Play, Power, RotateCw, ShieldCheck, ShieldOff, Trash2, ZapOff } from "lucide-preact";
import { call, each } from "../../api/client";
import { addressOf, nodes } from "../../api/cluster";
import type { Vm } from "../../api/types";
import { Dialog, openDialog } from "../../kit/Dialog";
import { count, listOf } from "../../kit/format";
import type { Items } from "../../kit/Menu";
import { notify } from "../../kit/notices";
import { CloneVm, RenameVm } from "./CloneVm";
import { DeleteVms } from "./DeleteVms";
import { changeIsos } from "./Hardware";
import { setProtection } from "./HighAvailability";
import { MigrateVms } from "./MigrateVms";
import { TakeSnapshot } from "./Snapshots";
import { isOff, isOn } from "./vm";

const WAYS = {
  stop: { verb: "Shut down", text: "Kcore presses the power button. A guest that is not off after its shutdown timeout is switched off." },
  restart: {
    verb: "Restart", text: "The guest shuts down, and starts again. Changes of vCPUs, memory, addresses and keys then take effect.",
  },
  force: { verb: "Force off", text: "This is like a power cut: the guest loses what it has not saved." },
};

function StopVms({ vms, way }: { vms: Vm[]; way: keyof typeof WAYS }) {
  const { verb, text } = WAYS[way];
  const stop = (vm: Vm) => call(way === "restart" ? "restartVm" : "stopVm", { name: addressOf(vm) }, { force: way === "force" || undefined });
  return <Dialog title={`${verb} ${listOf(vms.map(vm => vm.name))}?`} submit={verb} isDanger={way === "force"} onSubmit={() => each(vms, stop)}>
    <p>{text}</p>
  </Dialog>;
}

const stopping = (vms: Vm[], way: keyof typeof WAYS) => () => openDialog(<StopVms vms={vms.filter(isOn)} way={way} />);

const canMigrate = (vm: Vm) => nodes.value.length > 1 && (isOn(vm) || isOff(vm));

export const powerActions = (vms: Vm[]): Items => [
  vms.some(isOff) && { label: "Start", icon: Play, needs: "startVm", run: () => each(vms.filter(isOff), vm => call("startVm", { name: addressOf(vm) })) },
  vms.some(isOn) && { label: "Shut down", icon: Power, needs: "stopVm", run: stopping(vms, "stop") },
  vms.some(isOn) && { label: "Restart", icon: RotateCw, needs: "restartVm", run: stopping(vms, "restart") },
];

export const forceOff = (vms: Vm[]): Items[0] =>
  vms.some(isOn) && { label: "Force off…", icon: ZapOff, needs: "stopVm", isApart: true, run: stopping(vms, "force") };

const endings = (vms: Vm[]): Items => [
  forceOff(vms),
  { label: "Delete…", icon: Trash2, needs: "deleteVm", isDanger: true, isApart: !vms.some(isOn), run: () => openDialog(<DeleteVms vms={[...vms]} />) },
];

export const furtherActions = (vm: Vm): Items => vm.state === "Unknown" ? endings([vm]) : [
  canMigrate(vm) && {
    label: isOn(vm) ? "Live migration…" : "Migrate…", icon: ArrowRightLeft, needs: "moveVm", isApart: true, run: () => openDialog(<MigrateVms vms={[vm]} />),
  },
  { label: "Clone…", icon: CopyPlus, needs: "copyVm", run: () => openDialog(<CloneVm vm={vm} />) },
  { label: "Take a snapshot…", icon: Camera, needs: "createSnapshot", run: () => openDialog(<TakeSnapshot vm={vm} />) },
  { label: "Insert an ISO file…", icon: Disc3, needs: "setVm", run: () => changeIsos(vm) },
  { label: "Rename…", icon: Pencil, needs: "renameVm", run: () => openDialog(<RenameVm vm={vm} />) },
  ...endings([vm]),
];

const scheduleOf = (vm: Vm) => vm.backup?.schedules[0];

async function backUp(vms: Vm[]) {
  const left = vms.filter(vm => !scheduleOf(vm)).map(vm => vm.name);
  for (const name of new Set(vms.flatMap(vm => scheduleOf(vm) ?? []))) {
    await call("runSchedule", { name }, { vms: vms.filter(vm => scheduleOf(vm) === name).map(vm => vm.name) });
  }
  notify(`The backup of ${count(vms.length - left.length, "VM")} has begun`, left.length > 0 ? [`No backup schedule covers ${listOf(left)}.`] : []);
}

export function bulkActions(vms: Vm[]): Items {
  const without = vms.filter(vm => vm.protected === undefined), having = vms.filter(vm => vm.protected !== undefined);
  return [
    ...powerActions(vms),
    vms.some(canMigrate) &&
      { label: "Live migration", icon: ArrowRightLeft, needs: "moveVm", run: () => openDialog(<MigrateVms vms={vms.filter(canMigrate)} />) },
    vms.some(scheduleOf) && { label: "Back up", icon: Archive, needs: "runSchedule", run: () => backUp(vms) },
    without.length > 0 && { label: "Turn on high availability", icon: ShieldCheck, needs: "setVm", run: () => setProtection(without, true) },
    having.length > 0 && { label: "Turn off high availability…", icon: ShieldOff, needs: "setVm", run: () => setProtection(having, false) },
    ...endings(vms),
  ];
}
