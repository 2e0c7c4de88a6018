// The first steps of an admin. They tick themselves off.

import { signal } from "@preact/signals";
import { Check, Import, Plus } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { networks, nodes, vms } from "../../api/cluster";
import { useQuery } from "../../api/query";
import { may } from "../../api/user";
import { Button } from "../../kit/Button";
import { Command } from "../../kit/Failure";
import { count, listOf } from "../../kit/format";
import { href } from "../../kit/route";
import { editSchedule } from "../backups/EditSchedule";
import { connectLan } from "../networks/ConnectLan";
import { addNode } from "../nodes/AddNode";
import { addAlert } from "../settings/Alerts";
import { importVm } from "../storage/ImportVm";
import { createVm } from "../vms/CreateVm";

const KEY = "kcore-checklist-hidden";

const isHidden = signal(localStorage.getItem(KEY) !== null);

/** `done` says what was achieved, and `href` shows it. */
export interface Step { title: string; text: string; done: string | false; href: string; action: string; run: () => unknown; other?: ComponentChildren }

function hide() {
  localStorage.setItem(KEY, "true");
  isHidden.value = true;
}

/** Undefined if the user is no admin, has hidden the checklist, or has done all steps. */
export function useSteps(): Step[] | undefined {
  const isWanted = may("createAlert") && !isHidden.value;
  const schedules = useQuery("listSchedules", isWanted ? {} : null).value, alerts = useQuery("listAlerts", isWanted ? {} : null).value;
  const lan = networks.value.find(network => network.type === "bridge"), members = nodes.value.filter(node => node.status !== "left");
  const names = (all: { name: string }[]) => listOf(all.map(({ name }) => `“${name}”`), 3);
  const steps: Step[] = [
    {
      title: "Connect VMs to your LAN", text: "Other computers then reach your VMs like any other machine.", action: "Connect", run: connectLan,
      done: lan ? `VMs use the network “${lan.name}”.` : false, href: href("networks", lan?.name ?? ""),
    },
    {
      title: "Create your first VM",
      text: "Choose a ready-made Linux system, or install from your own ISO file. You can also import a VM from another hypervisor.",
      action: "Create VM", run: createVm, other: <Button icon={Import} onClick={importVm}>Import VM</Button>,
      done: vms.value.length > 0 && `The cluster has ${count(vms.value.length, "VM")}.`, href: "#/vms",
    },
    {
      title: "Add a backup schedule", text: "Back up every VM each night to another disk or a NAS.", action: "Add schedule", run: () => editSchedule(),
      done: schedules?.[0] ? `Backups are made by ${names(schedules)}.` : false, href: "#/backups",
    },
    {
      title: "Add an alert", text: "Get an email or a webhook call when something fails.", action: "Add alert", run: addAlert,
      done: alerts?.[0] ? `Problems are sent by ${names(alerts)}.` : false, href: "#/alerts",
    },
    {
      title: members.length < 2 ? "Add a second node and a witness" : members.length < 3 ? "Add a witness" : "Add further nodes",
      text: "Two nodes allow live migration. The witness allows high availability.", action: "Add node", run: () => addNode({ isWitness: members.length > 1 }),
      done: members.length > 2 && `The cluster has ${count(members.length, "node")}.`, href: "#/nodes",
    },
  ];

  // A cluster with VMs must not show the checklist for the moment in which its lists are unknown.
  const isKnown = vms.value.length === 0 || Boolean(schedules && alerts);
  return isWanted && isKnown && steps.some(step => !step.done) ? steps : undefined;
}

export function Checklist({ steps, isNextOpen }: { steps: Step[]; isNextOpen?: boolean }) {
  const done = steps.filter(step => step.done).length, next = isNextOpen && steps.find(step => !step.done);
  return (
    <div class="stack">
      <section class="card checklist" id="checklist">
        <div class="card-head">
          <h2>Set up your cluster</h2><small>{done} of {steps.length} done</small>
          <span class="ticks">{steps.map((step, i) => <i key={step.title} class={i < done ? "done" : ""} />)}</span>
        </div>
        <ol>
          {steps.map((step, i) => (
            <li key={step.action} class={step.done ? "done" : step === next ? "next" : ""}>
              <span class="number">{step.done ? <Check /> : i + 1}</span>
              <div>
                <h3>{step.title}</h3>
                <p>{step.done ? `Done. ${step.done}` : step.text}</p>
                {step === next && <div class="buttons"><Button kind="primary" icon={Plus} onClick={step.run}>{step.action}</Button>{step.other}</div>}
              </div>
              {step.done ? <Button kind="link" href={step.href} label={`Show: ${step.title}`}>Show</Button>
                : step !== next && <Button onClick={step.run}>{step.action}</Button>}
            </li>
          ))}
        </ol>
      </section>
      <div class="buttons"><small>Finally, test your hardware in a shell on any node:</small><Command text="kctl cluster test" /></div>
      <div class="buttons"><small>You can do the steps in any order.</small><Button kind="link" onClick={hide}>Hide the checklist</Button></div>
    </div>
  );
}
