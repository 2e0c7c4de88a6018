import { ChevronRight, TriangleAlert } from "lucide-preact";
import { nodes, status, vms } from "../../api/cluster";
import { stateOf } from "../../api/findings";
import { count } from "../../kit/format";

const NOT_RUNNING = ["Down", "Failed", "Paused", "Failing over", "Unknown", "Stopped"];

interface CountProps { title: string; href: string; value: number | string; unit: string; note: string | false; isWarning?: boolean }

const Count = ({ title, href, value, unit, note, isWarning }: CountProps) => (
  <a href={href}>
    <span>{title}</span><ChevronRight />
    <span><b>{value}</b> {unit}</span>
    <span class={`inline ${isWarning ? "warn" : ""}`}>{isWarning && <TriangleAlert />}{note}</span>
  </a>
);

/** Leads to the VMs that lack something, or to all if none does. */
const listOf = (lacking: number, filter: string) => lacking > 0 ? `#/vms?vms-has=${filter}` : "#/vms";

/** Each count opens its list. */
export function Counts() {
  const all = vms.value;
  const number = (has: (vm: typeof all[0]) => unknown) => all.filter(has).length;
  const others = NOT_RUNNING.map(state => ({ state, sum: number(vm => stateOf(vm) === state) })).filter(({ sum }) => sum > 0);
  const lacking = number(vm => vm.protected === false);
  const failed = number(vm => vm.backup?.failing.length), unprotected = number(vm => vm.protected === undefined);
  const unsaved = number(vm => vm.backup?.isRecent === false), hasQuorum = status.value?.consensus.quorum;
  const ofAll = `of ${count(all.length, "VM")}`;
  return (
    <nav class="card counts" id="counts" aria-label="Counts">
      <Count title="VMs running" href="#/vms?vms-only=running" value={number(vm => vm.state === "Running")} unit={`of ${all.length}`}
        note={others.map(({ state, sum }) => `${sum} ${state.toLowerCase()}`).join(", ")} />
      <Count title="Nodes online" href="#/nodes" value={nodes.value.filter(node => node.status === "alive").length} unit={`of ${nodes.value.length}`}
        note={hasQuorum ? "Quorum holds" : "No quorum"} isWarning={!hasQuorum} />
      <Count title="High availability" value={all.length - unprotected} unit={ofAll}
        href={lacking > 0 ? listOf(lacking, "Not+protected+now") : listOf(unprotected, "No+high+availability")}
        note={lacking > 0 && `${lacking} at risk`} isWarning={lacking > 0} />
      <Count title="Recent backup" value={all.length - unsaved} unit={ofAll}
        href={failed > 0 ? listOf(failed, "Backup+failed") : listOf(unsaved, "No+recent+backup")}
        note={failed > 0 && `${count(failed, "backup")} failed`} isWarning={failed > 0} />
    </nav>
  );
}
