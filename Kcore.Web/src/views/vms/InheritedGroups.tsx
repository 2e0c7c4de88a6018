// The firewall groups whose limits a copy of a VM has inherited.

import { call } from "../../api/client";
import { addressOf } from "../../api/cluster";
import type { Vm } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Fact } from "../../kit/Layout";
import { notify } from "../../kit/notices";

interface Props { vm: Vm; groups: string | undefined }

const shown = (groups = "") => groups.replaceAll(",", ", ");

function LiftLimits({ vm, groups }: Props) {
  async function lift() {
    notify(`${vm.name} was changed`, (await call("setVm", { name: addressOf(vm) }, { inheritedGroups: "none" })).warnings);
  }

  return (
    <Dialog title={`Lift the inherited limits of ${vm.name}`} submit="Lift the limits" onSubmit={lift}>
      <p>The rules of these firewall groups limit the VM, because it is a copy of a member: {shown(groups)}.</p>
      <p>Afterwards, only its own groups limit it. Without any, everybody who can reach it may connect.</p>
    </Dialog>
  );
}

export function InheritedGroups({ vm, groups }: Props) {
  const lift = () => openDialog(<LiftLimits vm={vm} groups={groups} />);
  return (
    <Fact name="Inherited limits"
      action={<Button needs="setGroup" kind="link" label="Lift the inherited limits" onClick={lift}>Lift</Button>}>
      {groups && <>{shown(groups)} <small>firewall groups of the original</small></>}
    </Fact>
  );
}
