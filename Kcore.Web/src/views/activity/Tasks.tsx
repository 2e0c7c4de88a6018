import { ListChecks } from "lucide-preact";
import { Refusal, call } from "../../api/client";
import { useQuery } from "../../api/query";
import type { Task } from "../../api/types";
import { State, wordOf } from "../../kit/Badge";
import { Button } from "../../kit/Button";
import { Failure } from "../../kit/Failure";
import { Empty, Incomplete, Link, Loaded, Time } from "../../kit/Layout";
import { Progress } from "../../kit/Progress";
import { List, type Column } from "../../kit/Table";
import { SectionTitle } from "../sections";

export const taskText = ({ text, step, state }: Task) => wordOf(text) + (step && state === "running" ? `: ${step}` : "");

const COLUMNS: Column<Task>[] = [
  { title: "Started", order: task => -Date.parse(task.startedAt), cell: task => <Time of={task.startedAt} isExact /> },
  {
    title: "Task", kind: "text", value: task => `${task.text} ${task.kind}`,
    cell: task => <>
      {taskText(task)}
      {task.state === "running" && task.progress && <Progress of={task.progress} />}
      {task.problem && <Failure error={new Refusal(task.problem)} isQuiet />}
    </>,
  },
  { title: "State", value: task => task.state, cell: task => <State of={task.state} /> },
  { title: "Node", value: task => task.node, cell: task => <Link page="nodes" name={task.node} /> },
  { title: "User", value: task => task.user },
  { title: "Ended", value: task => task.endedAt, cell: task => task.endedAt && <Time of={task.endedAt} isExact /> },
];

const SEGMENTS = ["running", "failed"].map(state => ({ value: state, title: wordOf(state), has: (task: Task) => task.state === state }));

const cancel = (task: Task) => task.state === "running"
  && <Button needs="cancelTask" label={`Cancel: ${task.text}`} onClick={() => call("cancelTask", { id: task.id })}>Cancel</Button>;

export function Tasks() {
  const answer = useQuery("listTasks", {});
  return (
    <>
      <SectionTitle />
      <Loaded answer={answer}>{({ tasks, missing }) => <>
        <Incomplete missing={missing} />
        <List id="tasks" label="Tasks" columns={COLUMNS} rows={tasks} keyOf={task => task.id} segments={SEGMENTS} actions={cancel} empty={
          <Empty icon={ListChecks} title="No tasks">
            Migrations, clones, downloads, backups and restores appear here. They continue if you close this page.
          </Empty>
        } />
      </>}</Loaded>
    </>
  );
}
