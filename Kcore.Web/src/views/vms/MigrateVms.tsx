import { begin, each, follow, type Report } from "../../api/client";
import { addressOf } from "../../api/cluster";
import type { Vm } from "../../api/types";
import { Dialog } from "../../kit/Dialog";
import { Checkbox, Select, useForm } from "../../kit/Form";
import { command, listOf } from "../../kit/format";
import { notify } from "../../kit/notices";
import { ANY_NODE, REPLICA_NODE, useNodeChoices } from "./nodeChoices";
import { isOn } from "./vm";

/** The dialog follows the migration of one VM. Several all begin at once as tasks, because a queue in the browser would end with the tab. */
export function MigrateVms({ vms }: { vms: Vm[] }) {
  const { values, field } = useForm({ to: "", offline: false }), [only] = vms.length === 1 ? vms : [];
  const choices = useNodeChoices().filter(node => vms.some(vm => vm.node !== node.value));

  async function migrate(report: Report) {
    const request = { to: values.to || undefined, offline: values.offline || undefined };
    if (!only) {
      await each(vms, async vm => vm.node === values.to || await begin("moveVm", { name: addressOf(vm) }, request));
      return "#/tasks";
    }

    const { vm: receipt, warnings } = await follow(report, "moveVm", { name: addressOf(only) }, request);
    return notify(`${only.name} is on ${receipt?.vm.node ?? "another node"}`, warnings);
  }

  return (
    <Dialog title={`Migrate ${listOf(vms.map(vm => vm.name), 3)}`} submit="Migrate" onSubmit={migrate} outcome="A VM keeps its disks and its addresses."
      command={only && command("kctl", "migrate", "vm", addressOf(only), ...values.to ? ["--to", values.to] : [], values.offline && "--offline")}>
      <Select label="To" options={[vms.some(vm => vm.replicaNode) ? REPLICA_NODE : ANY_NODE, ...choices]} {...field("to")} />
      {vms.some(isOn) &&
        <Checkbox label="Shut down first" hint="The VM starts again on the other node. This also works between unequal CPUs." {...field("offline")} />}
    </Dialog>
  );
}
