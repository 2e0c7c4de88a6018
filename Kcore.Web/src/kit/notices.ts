// Results of actions that no dialog shows.

import { signal } from "@preact/signals";

export interface Notice { id: number; text: string; lines: string[]; error?: Error }

const SHOWN_FOR = 5000;

export const notices = signal<Notice[]>([]);

let lastId = 0;

export const dismiss = (id: number) => { notices.value = notices.value.filter(notice => notice.id !== id); };

/** Says what was done. With warnings, the notice stays until the user closes it. */
export function notify(text: string, warnings: string[] = []) {
  const id = ++lastId;
  notices.value = [...notices.value, { id, text, lines: warnings }];
  if (warnings.length === 0) setTimeout(() => dismiss(id), SHOWN_FOR);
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
