import { Check, Copy, LoaderCircle, type LucideIcon } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { lost } from "../api/cluster";
import type { Operation } from "../api/types";
import { may } from "../api/user";
import { attempt } from "./notices";

export interface ButtonProps {
  /** The operation that the button leads to. The button is hidden if the role of the user does not allow it. */
  needs?: Operation;
  /** A view has at most one primary button: the next step. */
  kind?: "primary" | "danger" | "link" | "plain";
  icon?: LucideIcon;
  /** Names a button that has only an icon, or whose text is ambiguous. */
  label?: string;
  href?: string;
  disabled?: boolean;
  /** The button is busy until a returned promise ends. An error becomes a notice. */
  onClick?: () => unknown;
  children?: ComponentChildren;
}

export function Button({ needs, kind, icon: Icon, label, href, disabled, onClick, children }: ButtonProps) {
  const [isBusy, setBusy] = useState(false), element = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => {
    // A button that removes its own row would take the keyboard focus along.
    const button = element.current;
    return () => { if (button && button === document.activeElement) button.closest<HTMLElement>("section.card, main")?.focus(); };
  }, []);
  if (needs && !may(needs)) return null;
  const look = `button ${kind ?? ""} ${children ? "" : "square"}`, content = <>{isBusy ? <LoaderCircle class="spin" /> : Icon && <Icon />}{children}</>;
  if (href) return <a class={look} href={href} aria-label={label}>{content}</a>;

  async function click() {
    setBusy(true);
    await attempt(() => onClick?.());
    setBusy(false);
  }

  // A disabled button would lose the keyboard focus, so a busy one only ignores clicks.
  return (
    <button ref={element} type="button" class={look} aria-label={label} title={children ? undefined : label} aria-busy={isBusy}
      disabled={disabled || Boolean(needs && lost.value)} onClick={() => isBusy || void click()}>
      {content}
    </button>
  );
}

/** Copies a text to the clipboard. */
export function CopyButton({ text, what = text, children }: { text: string; what?: string; children?: string }) {
  const [copied, setCopied] = useState<string>();
  const copy = () => navigator.clipboard.writeText(text).then(() => setCopied(text));
  return <Button kind={children ? "link" : "plain"} icon={copied === text ? Check : Copy} label={`Copy ${what}`} onClick={copy}>{children}</Button>;
}
