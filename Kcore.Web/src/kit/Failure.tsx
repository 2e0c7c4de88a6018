import { CircleAlert, TriangleAlert, X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Refusal } from "../api/client";
import type { Action } from "../api/types";
import { Button, CopyButton } from "./Button";
import { inOwnZone } from "./format";
import { dismiss, notices } from "./notices";
import { remedyOf, type Remedy } from "./remedy";

/** A text for a shell, with a button that copies it. */
export const Command = ({ text }: { text: string }) => <span class="command"><code>{text}</code><CopyButton text={text} what="the command" /></span>;

/** It stands before the button or the command of an action that cannot be undone. */
const Condition = ({ of }: { of: Action | undefined }) => of?.condition ? <p>If {of.condition} (cannot be undone):</p> : null;

/** The button for an action. Without one, it shows the command. */
interface RemedyProps { action: Action | undefined; isPrimary?: boolean; onDone?: () => void }

export function RemedyButton({ action, isPrimary, onDone }: RemedyProps) {
  if (!action) return null;
  const remedy = remedyOf(action), kind = isPrimary && !action.condition ? "primary" : undefined;
  const run = async () => { await remedy?.run(); onDone?.(); };
  const step = remedy ? <Button kind={kind} onClick={run}>{remedy.label}</Button> : <Command text={action.command} />;
  return action.condition ? <div><Condition of={action} />{step}</div> : step;
}

function textOf(error: Error) {
  return error.name === "TimeoutError" ? "kcored does not answer" : error instanceof TypeError ? `there is no connection to ${location.host}` : error.message;
}

/** A quiet failure is an old one, which screen readers do not announce. */
interface FailureProps { error: Error; remedy?: Remedy | null; onRemedied?: () => void; isQuiet?: boolean }

/** An error with its details, and its remedy as a button. */
export function Failure({ error, remedy: own, onRemedied, isQuiet }: FailureProps) {
  const { details = [], action, next } = error instanceof Refusal ? error.problem : {}, remedy = own === undefined ? remedyOf(action) : own;
  return (
    <div class="callout bad" role={isQuiet ? undefined : "alert"}>
      <CircleAlert />
      <div>
        <strong class="sentence">{inOwnZone(textOf(error))}</strong>
        {details.map(line => <p key={line} class="sentence">{inOwnZone(line)}</p>)}
        {own === undefined && <Condition of={action} />}
        {remedy === undefined && next && <Command text={next} />}
      </div>
      {remedy && <Button onClick={async () => { await remedy.run(); onRemedied?.(); }}>{remedy.label}</Button>}
    </div>
  );
}

/** Something that the user may not expect. `action` is a button that helps. */
export const Warning = ({ children, action }: { children: ComponentChildren; action?: ComponentChildren }) =>
  <div class="callout warn"><TriangleAlert /><div>{children}</div>{action}</div>;

/** A bar below the view. Whatever else sticks to the bottom needs its height, to stay above it. */
export function Notices() {
  const bar = useRef<HTMLElement>(null);
  useEffect(() => {
    const { style } = document.documentElement;
    const observer = new ResizeObserver(() => style.setProperty("--size-notices", `${bar.current?.offsetHeight ?? 0}px`));
    if (bar.current) observer.observe(bar.current);
    return () => observer.disconnect();
  }, []);
  return (
    <section class="notices" ref={bar} aria-label="Results" aria-live="polite">
      {notices.value.map(({ id, text, lines, error }) => (
        <div class="notice" key={id}>
          {error ? <Failure error={error} onRemedied={() => dismiss(id)} />
            : <div><strong>{text}</strong>{lines.map(line =>
              <Warning key={line}><p class="sentence">{inOwnZone(line)}</p></Warning>)}</div>}
          <Button kind="plain" icon={X} label="Close the notice" onClick={() => dismiss(id)} />
        </div>
      ))}
    </section>
  );
}
