import { begin, each, follow, type Report } from "../../api/client";
import { addressOf } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Vm } from "../../api/types";
import { Dialog } from "../../kit/Dialog";
import { Checkbox, Select, useForm } from "../../kit/Form";
import { command, listOf } from "../../kit/format";
import { notify } from "../../kit/notices";
import { StorageSelect } from "../storage/StorageSelect";
import { ANY_NODE, REPLICA_NODE, useNodeChoices } from "./nodeChoices";
import { isOn } from "./vm";

/** The dialog follows the migration of one VM. Several all begin at once as tasks, because a queue in the browser would end with the tab. */
export function MigrateVms({ vms }: { vms: Vm[] }) {
  const { values, field } = useForm({ to: "", storage: "", offline: false }), [only] = vms.length === 1 ? vms : [];
  const storageName = values.to && values.storage || undefined;

  // A stopped VM can change its storage on its own node.
  const others = useQuery("listStorages", only && !isOn(only) ? {} : null).value?.storages.filter(one => one.name !== "default") ?? [];
  const choices = useNodeChoices().filter(({ value }) => vms.some(vm => vm.node !== value) || others.some(one => one.node === value));

  async function migrate(report: Report) {
    const request = { to: values.to || undefined, storageName, offline: values.offline || undefined };
    if (!only) {
      await each(vms, async vm => vm.node === values.to || await begin("moveVm", { name: addressOf(vm) }, request));
      return "#/tasks";
    }

    const { vm: receipt, warnings } = await follow(report, "moveVm", { name: addressOf(only) }, request);
    return notify(`${only.name} is on ${receipt?.vm.node ?? "another node"}`, warnings);
  }

  return (
    <Dialog title={`Migrate ${listOf(vms.map(vm => vm.name), 3)}`} submit="Migrate" onSubmit={migrate} outcome="A VM keeps its disks and its addresses."
      command={only && command("kctl", "migrate", "vm", addressOf(only), ...values.to ? ["--to", values.to] : [],
        ...storageName ? ["--storage", storageName] : [], values.offline && "--offline")}>
      <Select label="To" options={[vms.some(vm => vm.replicaNode) ? REPLICA_NODE : ANY_NODE, ...choices]} {...field("to")} />
      {values.to && <StorageSelect node={values.to} otherwise="The present one" {...field("storage")} />}
      {vms.some(isOn) &&
        <Checkbox label="Shut down first" hint="The VM starts again on the other node. This also works between unequal CPUs." {...field("offline")} />}
    </Dialog>
  );
}
