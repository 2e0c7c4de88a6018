// Turns the action of a finding or a refusal into a button.

import { endOf, send } from "../api/client";
import type { Action, Operation, Schema } from "../api/types";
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
    const end = await endOf(await send(operation ?? "", values, body === undefined ? undefined : JSON.parse(body)));

    // Some operations answer at once, and do their work in a task.
    const { task } = end as Pick<Schema<"ChangeReceipt">, "task">;
    const later = task ? await endOf(await send("followTask", { id: task })) : undefined;
    notify(`Done: ${label}`, [...end.warnings, ...later?.warnings ?? []]);
  }

  return { label, run: handler ? () => handler(values) : call };
}
