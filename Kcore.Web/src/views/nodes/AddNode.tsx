import { Eye, EyeOff } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "../../api/client";
import { nodes, servingNode } from "../../api/cluster";
import { useQuery, type Answer } from "../../api/query";
import { Badge } from "../../kit/Badge";
import { Button, CopyButton } from "../../kit/Button";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Warning } from "../../kit/Failure";
import { Radios, useForm } from "../../kit/Form";
import { command, listOf } from "../../kit/format";
import { Loaded } from "../../kit/Layout";
import "./nodes.css";

const KINDS = [
  { value: "server", label: "Server", hint: "Runs VMs, and holds the replicas of other servers." },
  { value: "witness", label: "Witness", hint: "A small host that only votes, so that two servers can offer high availability. Do not run it on one of them." },
];

function AddNode({ isWitness }: { isWitness: boolean }) {
  const { values, field } = useForm({ kind: isWitness ? "witness" : "server" }), [isShown, setShown] = useState(false);
  const [answer, setAnswer] = useState<Answer<string>>({}), [before] = useState(() => new Set(nodes.value.map(node => node.id)));
  useEffect(() => { call("getJoinToken", {}).then(({ token }) => setAnswer({ value: token }), (error: Error) => setAnswer({ error })); }, []);

  // With --join, the command also works where multicast does not reach the cluster. In the mesh, the token names the members.
  const isInMesh = useQuery("getCluster", {}).value?.mesh?.state === "on";
  const address = isInMesh ? undefined : nodes.value.find(node => node.name === servingNode.value)?.address;
  const install = (token: string) =>
    command("kctl", "node", "install", "--token", token, address && "--join", address, values.kind === "witness" && "--witness");
  const joined = nodes.value.filter(node => node.status === "alive" && !before.has(node.id)).map(node => node.name);
  const outcome = joined.length > 0 ? <Badge tone="good">{listOf(joined, 2)} {joined.length === 1 ? "has" : "have"} joined</Badge>
    : answer.value && "Waiting for the node to join…";
  return (
    <Dialog title="Add a node" outcome={outcome}>
      <Radios label="The new host is a" options={KINDS} {...field("kind")} />
      <p>Install the package kcore on the new host. Then run this there, as root:</p>
      <Loaded answer={answer}>{token => (
        <div class="join-command">
          <code>{isShown ? install(token) : install("TOKEN").replace("TOKEN", "••••••••")}</code>
          <div class="buttons">
            <Button kind="link" icon={isShown ? EyeOff : Eye} onClick={() => setShown(!isShown)}>{isShown ? "Hide the token" : "Show the token"}</Button>
            <CopyButton text={install(token)} what="the command">Copy</CopyButton>
          </div>
        </div>
      )}</Loaded>
      <Warning>Keep the token secret: for a day, every host that has it can join and control all nodes, also as a witness.</Warning>
    </Dialog>
  );
}

export const addNode = ({ isWitness = false }: { isWitness?: boolean } = {}) => openDialog(<AddNode isWitness={isWitness} />);
