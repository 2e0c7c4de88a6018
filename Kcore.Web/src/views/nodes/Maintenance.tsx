import { Wrench } from "lucide-preact";
import { Refusal, call } from "../../api/client";
import { addressOf, vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import type { Schema, Vm } from "../../api/types";
import { Button } from "../../kit/Button";
import { Dialog } from "../../kit/Dialog";
import { Failure } from "../../kit/Failure";
import { Radios, useForm } from "../../kit/Form";
import { command, count } from "../../kit/format";
import { Card, Link } from "../../kit/Layout";
import { notify } from "../../kit/notices";
import { Progress } from "../../kit/Progress";
import { taskText } from "../activity/Tasks";

const NAMES_MAX = 20;

/** The daemon answers at once, and migrates the VMs in a task. */
async function drain(name: string, request: Schema<"DrainRequest">) {
  const { warnings } = await call("drainNode", { targetNode: name }, request);
  notify(request.undo ? `The maintenance mode of ${name} has ended` : `${name} is in maintenance mode`, warnings);
}

export function Maintenance({ name, isEnding }: { name: string; isEnding: boolean }) {
  const affected = vms.value.filter(vm => isEnding ? vm.drainedFrom === name && vm.node !== name : vm.node === name);
  const { values, field } = useForm({ move: "true" }), move = affected.length > 0 && values.move === "true";
  const options = isEnding ? [{ value: "true", label: `Migrate them back to ${name}` }, { value: "false", label: "Leave them where they are" }] : [
    {
      value: "true",
      label: "Migrate them to other nodes",
      hint: "They keep running. Each goes to its replica, or to the most free capacity.",
    },
    { value: "false", label: "Leave them on this node", hint: "They stop while the host is off." },
  ];
  return (
    <Dialog title={isEnding ? `End the maintenance mode of ${name}` : `Put ${name} into maintenance mode`}
      submit={isEnding ? "End maintenance mode" : "Start maintenance mode"} onSubmit={() => drain(name, { undo: isEnding, move })}
      dryRun={!isEnding && { request: {}, send: () => call("drainNode", { targetNode: name, dryRun: true }, {}) }}
      command={command("kctl", "node", "drain", name, isEnding && "--undo", move && "--move")} outcome={move && "Migrations continue if you close this page."}>
      <p>{isEnding ? "The node accepts new guests again." : "The node then accepts no new guests. Work on one host at a time."}</p>
      {affected.length > 0 && <Radios label={count(affected.length, "VM")} options={options} {...field("move")} />}
    </Dialog>
  );
}

/** Says whether a node in maintenance mode can be switched off. */
export function Leftovers({ name, own }: { name: string; own: Vm[] }) {
  const tasks = useQuery("listTasks", {}).value?.tasks.filter(task => task.kind === "drain" && task.subject === name) ?? [];
  const last = tasks.sort((a, b) => Date.parse(a.startedAt) - Date.parse(b.startedAt)).at(-1), isRunning = last?.state === "running";
  if (own.length === 0) return <Card id="drained" title="Ready for maintenance" icon={Wrench}><p>The node is in maintenance mode, and has no VMs.</p></Card>;
  return (
    <Card id="drained" title={`${count(own.length, "VM")} ${own.length === 1 ? "is" : "are"} still on this node`} icon={Wrench}
      actions={!isRunning && <Button needs="drainNode" onClick={() => drain(name, { move: true })}>Migrate {own.length === 1 ? "it" : "them"}</Button>}>
      <p>
        {own.slice(0, NAMES_MAX).map((vm, i) => <span key={vm.id}>{i > 0 && ", "}<Link page="vms" name={addressOf(vm)} /></span>)}
        {own.length > NAMES_MAX && ` and ${own.length - NAMES_MAX} more`}
      </p>
      {isRunning && <p>{taskText(last)}{last.progress && <Progress of={last.progress} />}</p>}
      {last?.problem && <Failure error={new Refusal(last.problem)} isQuiet />}
    </Card>
  );
}
