import { Refusal, call, get } from "../../api/client";
import { vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Node } from "../../api/types";
import { Button } from "../../kit/Button";
import { ConfirmLoss, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Checkbox, useForm } from "../../kit/Form";
import { command, count, listOf, moment } from "../../kit/format";
import { notify } from "../../kit/notices";
import { href } from "../../kit/route";
import { restoreVm } from "../backups/Restore";
import { Maintenance } from "./Maintenance";

const NAMES_MAX = 20, RESTORES_MAX = 5;

/** A node that is alive leaves by itself, which the daemon refuses while it has guests. A dead node is removed with everything on it. */
export function RemoveNode({ node: { name, status } }: { node: Node }) {
  const isAlive = status === "alive", own = vms.value.filter(vm => vm.node === name), nics = useQuery("listNics", {}).value ?? [];
  const guests = [...new Set([...own, ...nics.filter(nic => nic.node === name)].map(guest => guest.name))];
  const { field } = useForm({ confirmed: false });
  const restorable = own.flatMap(({ name: vm, backup }) => !isAlive && backup?.latestBy ? { vm, ...backup } : []);

  async function remove() {
    if (!isAlive && (await get("listNodes", {})).some(node => node.name === name && node.status === "alive")) {
      throw new Refusal({ message: `${name} is online again. To remove it nevertheless, close this dialog and begin again` });
    }
    const { warnings } = await (isAlive ? call("leaveCluster", { targetNode: name }, {}) : call("removeNode", { name, force: true }));
    notify(`${name} was removed`, warnings);
    return href("nodes");
  }

  return (
    <ConfirmLoss title={`Remove ${name} from the cluster?`} submit="Remove" onSubmit={remove}
      command={isAlive ? command("kctl", "node", "leave", name) : undefined}
      losses={[
        "Its membership and the cluster key, which changes. To return, it needs a new token",
        !isAlive && guests.length > 0 && `${listOf(guests, NAMES_MAX)}, with their addresses`,
      ]}>
      {isAlive && own.length > 0 && (
        <Warning action={<Button needs="drainNode" onClick={() => openDialog(<Maintenance name={name} isEnding={false} />)}>Maintenance mode…</Button>}>
          The node still has {count(own.length, "VM")}. It can leave only without guests, so migrate them first.
        </Warning>
      )}
      {!isAlive && own.length > 0 && <>
        <p><b>Restore its VMs on another node first.</b> If the host only needs a repair, do not remove it: its VMs return with it.</p>
        {restorable.slice(0, RESTORES_MAX).map(({ vm, latest = "", latestBy = "" }) => (
          <Warning key={vm} action={<Button needs="restoreBackup" onClick={() => restoreVm(latestBy, vm)}>Restore {vm}</Button>}>
            The last backup of {vm}: {moment(latest)}
          </Warning>
        ))}
        {restorable.length > RESTORES_MAX && <p><a href={href("backups")}>{restorable.length - RESTORES_MAX} more have a backup.</a></p>}
        <Checkbox label={`Remove it with the ${count(own.length, "VM")} that it still has`} required {...field("confirmed")} />
      </>}
    </ConfirmLoss>
  );
}
