import { ChevronDown, ListChecks, LoaderCircle } from "lucide-preact";
import { call } from "../api/client";
import { lost } from "../api/cluster";
import { useQuery } from "../api/query";
import { Button } from "../kit/Button";
import { count, percent } from "../kit/format";
import { Popover } from "../kit/Menu";
import { Meter, Progress } from "../kit/Progress";
import { taskText } from "../views/activity/Tasks";
import { uploads } from "../views/storage/uploads";

const SHOWN = 8;

/** The tasks of all nodes and the uploads of this page, in the header. */
export function RunningTasks() {
  const tasks = useQuery("listTasks", {}).value?.tasks.filter(task => task.state === "running" && !lost.value) ?? [];
  const running = [
    ...uploads.value.map(upload => ({ ...upload, needs: undefined })),
    ...tasks.map(task => ({ ...task, text: taskText(task), needs: "cancelTask" as const, cancel: () => call("cancelTask", { id: task.id }) })),
  ];
  const [first] = running, { doneBytes = 0, totalBytes } = first?.progress ?? {};
  if (!first) return <a class="button plain running" href="#/tasks" aria-label="No running tasks"><ListChecks /><span class="text">No running tasks</span></a>;
  const trigger = (
    <>
      <LoaderCircle class="spin busy" />
      <span class="text">{running.length > 1 ? count(running.length, "task") : first.text}</span><span class="phone">{count(running.length, "task")}</span>
      {running.length === 1 && totalBytes
        ? <><Meter part={doneBytes} whole={totalBytes} label="Done" /><small>{percent(doneBytes, totalBytes)}%</small></>
        : null}
      <ChevronDown class="text" />
    </>
  );
  return (
    <Popover label="Running tasks" look="button running" role="dialog" trigger={trigger}>
      {close => (
        <div class="task-list">
          {running.slice(0, SHOWN).map(({ id, text, progress, needs, cancel }) => (
            <div key={id}>
              <div>{text}{progress && <Progress of={progress} />}</div>
              <Button needs={needs} label={`Cancel: ${text}`} onClick={cancel}>Cancel</Button>
            </div>
          ))}
          <a href="#/tasks" onClick={close}>{running.length > SHOWN ? `${running.length - SHOWN} more` : "All tasks"}</a>
        </div>
      )}
    </Popover>
  );
}
