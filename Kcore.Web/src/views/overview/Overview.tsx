import { Plus } from "lucide-preact";
import { nodes, servingNode, vms } from "../../api/cluster";
import { findings } from "../../api/findings";
import { Button } from "../../kit/Button";
import { PageHead, SectionHead } from "../../kit/Layout";
import { NodeList } from "../nodes/NodeList";
import { createVm } from "../vms/CreateVm";
import { Checklist, useSteps } from "./Checklist";
import { Counts } from "./Counts";
import { Incidents } from "./Incidents";
import { NodeCards, YourCluster } from "./NodeCards";
import "./overview.css";

/** More nodes are a table. */
const CARDS_MAX = 6;

export function Overview() {
  const steps = useSteps();
  if (steps && vms.value.length === 0 && nodes.value.length <= CARDS_MAX) {
    return (
      <>
        <PageHead title="Welcome to Kcore"
          subtitle={`${servingNode.value} is ready. After these five steps, your VMs have backups and can survive the failure of a node.`} />
        <Incidents findings={findings.value} />
        <div class="welcome"><Checklist steps={steps} isNextOpen /><YourCluster /></div>
      </>
    );
  }

  return (
    <>
      <PageHead title="Overview"><Button needs="createVm" icon={Plus} onClick={createVm}>Create VM</Button></PageHead>
      <Incidents findings={findings.value} />
      <Counts />
      <SectionHead title="Nodes"><Button kind="link" href="#/nodes">All nodes</Button></SectionHead>
      {nodes.value.length <= CARDS_MAX ? <NodeCards /> : <NodeList mostUrgent={10} />}
      {steps && <Checklist steps={steps} />}
    </>
  );
}
