import { call, each } from "../../api/client";
import { addressOf } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Vm } from "../../api/types";
import { ConfirmLoss } from "../../kit/Dialog";
import { count, listOf, size } from "../../kit/format";
import { Incomplete } from "../../kit/Layout";
import { route } from "../../kit/route";
import { isOn } from "./vm";

/** Names what is lost and what is kept. A node that does not answer must not prevent the deletion of its VMs. */
export function DeleteVms({ vms }: { vms: Vm[] }) {
  const [only] = vms.length === 1 ? vms : [], params = { vm: only && addressOf(only) };
  const disks = useQuery("listDisks", params), snapshots = useQuery("listSnapshots", params);
  const isOf = (vm: Vm) => (part: { vm?: string; node: string }) => part.vm === vm.name && part.node === vm.node;
  const kept = disks.value?.disks.filter(disk => disk.name !== "disk0" && vms.some(vm => isOf(vm)(disk))) ?? [];
  const missing = [disks, snapshots].flatMap(({ value, error }) => value?.missing ?? error?.message ?? []);

  function lossOf(vm: Vm) {
    // A failover may have left snapshots on other nodes. The node matters only if several VMs have this name.
    const isUnique = addressOf(vm) === vm.name;
    const taken = snapshots.value?.snapshots.filter(snapshot => isUnique ? snapshot.vm === vm.name : isOf(vm)(snapshot)).length;
    return `${vm.name}: ${listOf([
      `its disk of ${size(vm.diskBytes)} with everything on it`, ...taken ? [count(taken, "snapshot")] : [],
      ...vm.address && !vm.addressLearnt ? [`the address ${vm.address}`] : [],
      ...isOn(vm) ? ["what the running guest has not saved"] : [],
    ])}`;
  }

  async function remove() {
    await each(vms, vm => call("deleteVm", { name: addressOf(vm), force: true }));
    return route.value.page === "vms" && route.value.name ? "#/vms" : undefined;
  }

  return (
    <ConfirmLoss title={`Delete ${only?.name ?? count(vms.length, "VM")}?`} submit="Delete" losses={vms.map(lossOf)} onSubmit={remove}
      disabled={[disks, snapshots].some(({ value, error }) => !value && !error)}>
      {kept.length > 0 && <>
        <p>These data disks become detached disks, under Storage:</p>
        <ul class="bullets">{kept.map(disk => <li key={disk.path}>{disk.name} of {disk.vm} ({size(disk.sizeBytes)})</li>)}</ul>
      </>}
      <Incomplete missing={[...new Set(missing)]} />
    </ConfirmLoss>
  );
}
