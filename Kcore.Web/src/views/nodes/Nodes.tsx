import { Plus, Scale } from "lucide-preact";
import { nodes } from "../../api/cluster";
import { Button } from "../../kit/Button";
import { Card } from "../../kit/Layout";
import { SectionTitle } from "../sections";
import { addNode } from "./AddNode";
import { Invitations } from "./Invitations";
import { NodeList } from "./NodeList";

export function Nodes() {
  const members = nodes.value.filter(node => node.status !== "left");
  return (
    <>
      <SectionTitle><Button needs="getJoinToken" kind="primary" icon={Plus} onClick={() => addNode()}>Add node</Button></SectionTitle>
      <NodeList />
      {members.length === 2 && members.every(node => node.status === "alive" && !node.witness) && (
        <Card id="witness" title="High availability needs a witness" icon={Scale}
          actions={<Button needs="getJoinToken" onClick={() => addNode({ isWitness: true })}>Add a witness</Button>}>
          <p>With a witness, VMs can have high availability, and either server may fail. It is a small third host that only votes.</p>
        </Card>
      )}
      <Invitations />
    </>
  );
}
