// Turns the action of a finding or a refusal into a button.

import { endOf, send } from "../api/client";
import type { Action, Operation } from "../api/types";
import { may } from "../api/user";
import { notify } from "./notices";

export interface Remedy { label: string; run: () => unknown }

export type Handlers = Partial<Record<Operation, (values: Record<string, string | undefined>) => unknown>>;

let handlers: Handlers = {};

/** Names the operations that lead to a view or need a dialog. All others are called at once. */
export const handleRemedies = (all: Handlers) => { handlers = all; };

/** Undefined if no operation does what the command does, or if the user may not use it. */
export function remedyOf(action: Action | undefined): Remedy | undefined {
  const operation = action?.operation as Operation | undefined;
  if (!action?.label || !operation || !may(operation)) return undefined;
  const { label, arguments: values = {}, body } = action, handler = handlers[operation];

  async function call() {
    const { warnings } = await endOf(await send(operation ?? "", values, body === undefined ? undefined : JSON.parse(body)));
    notify(`Done: ${label}`, warnings);
  }

  return { label, run: handler ? () => handler(values) : call };
}
