// Results of actions that no dialog shows.

import { signal } from "@preact/signals";

export interface Notice { id: number; text: string; lines: string[]; error?: Error }

const SHOWN_FOR = 5000;

export const notices = signal<Notice[]>([]);

let lastId = 0;

export const dismiss = (id: number) => { notices.value = notices.value.filter(notice => notice.id !== id); };

/** Says what was done. With warnings, the notice stays until the user closes it or goes to another view. */
export function notify(text: string, warnings: string[] = []) {
  const id = ++lastId;
  notices.value = [...notices.value, { id, text, lines: warnings }];
  const end = () => dismiss(id);
  setTimeout(warnings.length === 0 ? end : () => addEventListener("hashchange", end, { once: true }), SHOWN_FOR);
}

export function notifyError(error: unknown) {
  const known = error instanceof Error ? error : new Error(String(error));
  notices.value = [...notices.value.filter(notice => notice.text !== known.message), { id: ++lastId, text: known.message, lines: [], error: known }];
}

/** Runs an action, and shows its error. */
export async function attempt(act: () => unknown) {
  try {
    await act();
  } catch (error) {
    notifyError(error);
  }
}
