import { Ellipsis, type LucideIcon } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { lost } from "../api/cluster";
import type { Operation } from "../api/types";
import { may } from "../api/user";
import { attempt } from "./notices";

export interface Item {
  /** Ends with "…" if a dialog follows. */
  label: string;
  icon?: LucideIcon;
  needs?: Operation;
  isDanger?: boolean;
  /** A line separates the item from the previous one. */
  isApart?: boolean;
  run: () => unknown;
}

export type Items = (Item | false | undefined)[];

export const allowed = (items: Items) => items.flatMap(item => item && (!item.needs || may(item.needs)) ? item : []);

const MARGIN = 4;

interface PopoverProps { label: string; look: string; role: "menu" | "dialog"; trigger: ComponentChildren; children: (close: () => void) => ComponentChildren }

/** A button with a panel below or above it. The browser closes the panel at Escape and at a click beside it. */
export function Popover({ label, look, role, trigger, children }: PopoverProps) {
  const [isOpen, setOpen] = useState(false), button = useRef<HTMLButtonElement>(null), panel = useRef<HTMLDivElement>(null);
  const focusable = () => [...panel.current?.querySelectorAll<HTMLElement>("a, button:enabled") ?? []];

  useLayoutEffect(() => {
    if (!button.current || !panel.current) return;
    button.current.popoverTargetElement = panel.current;
    if (!isOpen) return;
    const { top, bottom, right } = button.current.getBoundingClientRect(), { offsetWidth, offsetHeight, style } = panel.current;
    style.left = `${Math.max(MARGIN, right - offsetWidth)}px`;
    style.top = `${bottom + MARGIN + offsetHeight > innerHeight ? Math.max(MARGIN, top - MARGIN - offsetHeight) : bottom + MARGIN}px`;
    focusable()[0]?.focus();
  }, [isOpen]);

  function move(event: KeyboardEvent) {
    const all = focusable(), at = all.findIndex(element => element === document.activeElement);
    const next = { ArrowDown: (at + 1) % all.length, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    all.at(next)?.focus();
  }

  const close = () => panel.current?.hidePopover();

  // The button of a dialog shows a summary. Voice control needs this text as its name.
  const name = role === "menu" ? label : undefined;
  return (
    <>
      <button type="button" ref={button} class={look} aria-label={name} aria-haspopup={role} aria-expanded={isOpen}>{trigger}</button>
      <div ref={panel} class="popover" popover="auto" role={role} aria-label={label} onKeyDown={move} onToggle={event => setOpen(event.newState === "open")}>
        {isOpen && children(close)}
      </div>
    </>
  );
}

interface MenuProps { label: string; items: Items; look?: string; children?: ComponentChildren }

/** The actions that have no button of their own. It is hidden if the user may use none of them. */
export function Menu({ label, items, look = "button plain square", children = <Ellipsis /> }: MenuProps) {
  const shown = allowed(items);
  if (shown.length === 0) return null;
  return (
    <Popover label={label} look={look} role="menu" trigger={children}>
      {close => shown.map(({ icon: Icon, ...item }, i) => (
        <button type="button" role="menuitem" key={item.label} class={`${item.isDanger ? "bad" : ""} ${item.isApart && i > 0 ? "apart" : ""}`}
          disabled={Boolean(item.needs && lost.value)} onClick={() => { close(); void attempt(item.run); }}>
          {Icon && <Icon />}{item.label}
        </button>
      ))}
    </Popover>
  );
}
