// The parts from which views are made.

import { ChevronRight, type LucideIcon } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Answer } from "../api/query";
import { Failure, Warning } from "./Failure";
import { age, moment } from "./format";
import { href } from "./route";

interface Parent { children?: ComponentChildren }

interface HeadProps extends Parent {
  title: string;
  /** The list to which the object belongs. */
  parent?: { title: string; href: string };
  /** A monogram or an icon. */
  symbol?: ComponentChildren;
  badge?: ComponentChildren;
  subtitle?: ComponentChildren;
}

/** The title of a view. Its children are its buttons. */
export const PageHead = ({ title, parent, symbol, badge, subtitle, children }: HeadProps) => (
  <>
    {parent && <nav class="crumbs" aria-label="Path"><a href={parent.href}>{parent.title}</a><ChevronRight /><span>{title}</span></nav>}
    <div class="page-head">
      {symbol && <span class="symbol large" aria-hidden="true">{symbol}</span>}
      <div class="titles"><div><h1>{title}</h1>{badge}</div>{subtitle && <p>{subtitle}</p>}</div>
      <div class="buttons">{children}</div>
    </div>
  </>
);

export function Tabs({ tabs, current }: { tabs: { title: string; href: string }[]; current: string }) {
  const bar = useRef<HTMLElement>(null);

  // On a phone, the bar is wider than the screen.
  useEffect(() => { bar.current?.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" }); }, [current]);
  return (
    <nav class="tabs" aria-label="Sections" ref={bar}>
      {tabs.map(tab => <a key={tab.href} href={tab.href} aria-current={tab.href === current ? "page" : undefined}>{tab.title}</a>)}
    </nav>
  );
}

/** `id` names the card for tests and links. A table in a card reaches its edges. */
export const Card = ({ id, title, icon: Icon, actions, children }: Parent & {
  id?: string; title: string; icon?: LucideIcon; actions?: ComponentChildren
}) => (
  <section class="card" id={id} tabIndex={-1}>
    <div class="card-head">{Icon && <Icon />}<h2>{title}</h2><div class="buttons">{actions}</div></div>
    {children}
  </section>
);

/** A heading between cards. */
export const SectionHead = ({ title, children }: Parent & { title: string }) => <div class="section-head"><h2>{title}</h2>{children}</div>;

/** Cards side by side. */
export const Columns = ({ children }: Parent) => <div class="columns">{children}</div>;

export const Facts = ({ children }: Parent) => <dl class="facts">{children}</dl>;

/** A line of {@link Facts}. It is hidden without a value. */
export const Fact = ({ name, children, action }: Parent & { name: string; action?: ComponentChildren }) =>
  children || children === 0 ? <div><dt>{name}</dt><dd><div>{children}</div>{action}</dd></div> : null;

/** Stands for an empty list. It says what would be there, and its `action` is the first step. */
export const Empty = ({ icon: Icon, title, action, children }: Parent & { icon?: LucideIcon; title: string; action?: ComponentChildren }) => (
  <div class="empty">
    {Icon && <span class="symbol large"><Icon /></span>}<b>{title}</b>{children && <p>{children}</p>}{action && <div class="buttons">{action}</div>}
  </div>
);

/** Shows an answer as soon as it has arrived, and the error if it does not. */
export function Loaded<T>({ answer, children }: { answer: Answer<T>; children: (value: T) => ComponentChildren }) {
  if (answer.value !== undefined) return <>{children(answer.value)}</>;
  return answer.error ? <Failure error={answer.error} /> : <p class="loading" role="status">Loading…</p>;
}

/** Names the nodes that did not answer. */
export const Incomplete = ({ missing }: { missing: string[] }) => missing.length === 0 ? null
  : <Warning>The list is incomplete: {missing.slice(0, 3).join("; ")}{missing.length > 3 && `, and ${missing.length - 3} more`}</Warning>;

/** A link to the view of an object. */
export const Link = ({ page, name }: { page: string; name: string }) =>
  <a class="name" href={href(page, name)} title={name}>{name}</a>;

/** `isExact` adds the seconds. */
export const Time = ({ of, isExact }: { of: string; isExact?: boolean }) => (
  <time dateTime={of} title={Date.parse(of) < Date.now() ? `${age(of)} ago` : undefined}>
    {moment(of)}{isExact && `:${String(new Date(of).getSeconds()).padStart(2, "0")}`}
  </time>
);

interface SegmentsProps { label: string; value: string; onChange: (value: string) => void; options: { value: string; title: string; count?: number }[] }

/** Buttons of which one is pressed. */
export const Segments = ({ label, value, onChange, options }: SegmentsProps) => (
  <div class="segments" role="group" aria-label={label}>
    {options.map(option => (
      <button type="button" key={option.value} aria-pressed={option.value === value} onClick={() => onChange(option.value)}>
        {option.title}{option.count !== undefined && <small>{option.count}</small>}
      </button>
    ))}
  </div>
);
