import { signal } from "@preact/signals";
import { LoaderCircle, X } from "lucide-preact";
import { createContext, type ComponentChildren, type VNode } from "preact";
import { useContext, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Refusal, type Report } from "../api/client";
import type { Schema } from "../api/types";
import { Button, CopyButton } from "./Button";
import { Failure, Warning } from "./Failure";
import { needsKctl, withLabels } from "./fieldNames";
import { inOwnZone } from "./format";
import { notify, notifyError } from "./notices";
import { Progress } from "./Progress";
import type { Remedy } from "./remedy";
import { go } from "./route";

const dialogs = signal<VNode[]>([]);
const Close = createContext<() => void>(() => undefined);

// A view that the user has left must not keep its dialogs.
addEventListener("hashchange", () => { dialogs.value = []; });

/** Shows a component that renders a {@link Dialog}. A double click opens it once. */
export function openDialog(dialog: VNode) {
  if (dialogs.value.at(-1)?.type !== dialog.type) dialogs.value = [...dialogs.value, dialog];
}

/** Returns a function that closes the dialog of the calling component. */
export const useClose = () => useContext(Close);

export const Dialogs = () => (
  <>{dialogs.value.map((dialog, i) => (
    <Close.Provider key={i} value={() => { dialogs.value = dialogs.value.filter(other => other !== dialog); }}>{dialog}</Close.Provider>
  ))}</>
);

/** The element of a modal dialog. The browser keeps the keyboard focus in it, and returns the focus afterwards. */
export function Modal({ look = "", children, ...label }: { look?: string; children: ComponentChildren; "aria-label"?: string; "aria-labelledby"?: string }) {
  const element = useRef<HTMLDialogElement>(null), close = useClose();
  useLayoutEffect(() => {
    const dialog = element.current, opener = document.activeElement;
    dialog?.showModal();
    (dialog?.querySelector<HTMLElement>("[autofocus]") ?? dialog?.querySelector<HTMLElement>("input:not([type=file]), select, textarea"))?.focus();
    return () => {
      dialog?.close();
      if (opener instanceof HTMLElement) opener.focus();
    };
  }, []);
  return <dialog ref={element} class={look} onCancel={event => event.target === element.current && close()} {...label}>{children}</dialog>;
}

/** A result of `onSubmit`: the dialog has a further step. */
export const STAY_OPEN = Symbol("stay open");

/** `request` is what `send` checks. A question ends when it changes. */
interface DryRun { request: object; send: () => Promise<{ warnings?: string[] }> }

const warningsOf = async ({ send }: DryRun) => (await send()).warnings ?? [];

export interface DialogProps {
  title: string;
  /** The text of the button that acts. Without it, the dialog only informs. */
  submit?: string;
  isDanger?: boolean;
  isWide?: boolean;
  disabled?: boolean;
  /** Returns the address of the view that follows, if any. The dialog shows what this throws, and otherwise closes. */
  onSubmit?: (report: Report) => Promise<string | typeof STAY_OPEN | void>;
  /** Comes before `onSubmit`. Its warnings become a question whose button is on the other side, out of reach of a double click. */
  dryRun?: DryRun | false;
  /** A way out of a refusal that changes the form. The dialog then tries again. Null hides the remedy of the daemon. */
  remedy?: (refusal: Refusal) => Remedy | null | undefined;
  /** The command of kctl that does the same. */
  command?: string;
  /** What will happen. */
  outcome?: ComponentChildren;
  /** Stands above the buttons, where it is visible without scrolling. */
  warning?: ComponentChildren;
  children?: ComponentChildren;
}

/** A form has its own fields for what the command of a declaration or a help page would show. */
function inWordsOf(form: HTMLFormElement, error: Error) {
  if (!(error instanceof Refusal)) return error;
  const { message, details = [], action, next } = error.problem, isOfKctl = action?.declares ?? /^kctl help |--help$/.test(next ?? "");
  return new Refusal({
    ...error.problem, message: withLabels(message, form), next: isOfKctl ? undefined : next,
    details: details.map(line => withLabels(line, form)).filter(line => !needsKctl(line)),
  });
}

export function Dialog(props: DialogProps) {
  const { title, submit, isDanger, isWide, disabled, onSubmit, dryRun, remedy, command, outcome, warning, children } = props;
  const close = useClose(), id = useId(), form = useRef<HTMLFormElement>(null);
  const [error, setError] = useState<Error>(), [step, setStep] = useState<Schema<"VmProgress">>();
  const [question, setQuestion] = useState<{ about: string; warnings: string[] }>(), about = dryRun ? JSON.stringify(dryRun.request) : "";

  async function run(isConfirmed = false) {
    const element = form.current;
    setError(undefined);
    setQuestion(undefined);
    setStep({});
    try {
      const warnings = dryRun && !isConfirmed ? await warningsOf(dryRun) : [];
      if (warnings.length > 0) {
        return element?.isConnected ? setQuestion({ about, warnings }) : notify(`${title}: nothing was done`, warnings);
      }

      const next = await onSubmit?.(setStep);
      if (typeof next === "string" && element?.isConnected) go(next);
      if (next !== STAY_OPEN) close();
    } catch (thrown) {
      if (element?.isConnected) setError(inWordsOf(element, thrown as Error));
      else notifyError(thrown);
    } finally {
      setStep(undefined);
    }
  }

  // The timer lets the form render its new values first.
  const own = error instanceof Refusal ? remedy?.(error) : undefined;
  const remedied = () => own ? void setTimeout(() => form.current?.requestSubmit()) : setError(undefined);
  return (
    <Modal look={isWide ? "wide" : ""} aria-labelledby={id}>
      <form ref={form} onSubmit={event => { event.preventDefault(); if (!step && !disabled) void run(); }}>
        <div class="dialog-head"><h2 id={id}>{title}</h2><Button kind="plain" icon={X} label="Close the dialog" onClick={close} /></div>
        <div class="dialog-body">{children}</div>
        <div class="dialog-foot">
          {command && (
            <div class="equivalent">
              <span>Equivalent command</span><CopyButton text={command} what="the command">Copy</CopyButton><code>{command}</code>
            </div>
          )}
          {!error && warning}
          {error && <Failure error={error} remedy={own} onRemedied={remedied} />}
          {question?.about === about && !disabled && (
            <div class="question" role="alert">
              <Warning>
                {question.warnings.map(text => <p key={text} class="sentence">{inOwnZone(text)}</p>)}
                <div class="buttons"><Button onClick={() => form.current?.reportValidity() && run(true)}>{submit} anyway</Button></div>
              </Warning>
            </div>
          )}
          <div class="buttons">
            <div class="outcome" role="status">{step?.progress ? <Progress of={step.progress} /> : step?.warning ?? step?.state ?? outcome}</div>
            <Button onClick={close}>{step ? "Continue in the background" : submit ? "Cancel" : "Close"}</Button>
            {submit && (
              <button type="submit" class={`button ${isDanger ? "danger" : "primary"}`} disabled={disabled} aria-busy={Boolean(step)}>
                {step && <LoaderCircle class="spin" />}{submit}
              </button>
            )}
          </div>
        </div>
      </form>
    </Modal>
  );
}

/** Asks before something is deleted, and names what will be lost. */
export const ConfirmLoss = ({ losses, children, ...dialog }: DialogProps & { losses: (string | false | undefined)[] }) => (
  <Dialog isDanger {...dialog}>
    <p>This will be lost:</p>
    <ul class="bullets">{losses.map(loss => loss && <li key={loss}>{loss}</li>)}</ul>
    {children}
  </Dialog>
);
