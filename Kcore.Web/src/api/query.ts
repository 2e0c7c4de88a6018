// Keeps the answers that visible components need up to date. Components with the same question share one request.

import { signal, type Signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { Refusal, poller, urlOf } from "./client";
import type { Operation, Params, Result } from "./types";

/** Without both members, the first answer has not arrived. After an error, the value is the last one that was read. */
export interface Answer<T> { value?: T; error?: Error }

const INTERVAL = 3000, UNUSED_MAX = 30;

/** All nodes answer some questions, so a large cluster is asked less often. */
const MILLISECONDS_PER_NODE = 50;

const ALL_NODES: Operation[] = ["getUsage", "listEvents", "listTasks", "listDisks", "listImages", "listSnapshots", "listStorages"];

let nodeCount = 1;

export const setNodeCount = (count: number) => { nodeCount = count; };

class Query<T> {
  readonly answer: Signal<Answer<T>> = signal({});
  users = 0;
  private askedAt = -Infinity;
  private isAsking = false;
  private isStale = false;
  private text = "";

  constructor(private readonly read: () => Promise<string>, private readonly asksAllNodes: boolean) { }

  /** Reads the answer unless it is fresh. `isChanged` means that the user has changed something, and waits for the result. */
  refresh(isChanged = false, interval = INTERVAL) {
    const freshFor = this.asksAllNodes ? Math.max(interval, nodeCount * MILLISECONDS_PER_NODE) : interval;
    this.isStale ||= isChanged;
    if (this.users > 0 && !this.isAsking && (this.isStale || performance.now() - this.askedAt >= freshFor)) void this.ask();
  }

  private async ask() {
    [this.isAsking, this.isStale, this.askedAt] = [true, false, performance.now()];
    try {
      // An equal answer keeps its identity, so that nothing is drawn again.
      const text = await this.read();
      if (text !== this.text) this.answer.value = { value: JSON.parse(text) as T };
      this.text = text;
    } catch (error) {
      const isGone = error instanceof Refusal && error.problem.code === "NotFound";
      this.text = "";
      this.answer.value = { value: isGone ? undefined : this.answer.peek().value, error: error as Error };
    }
    this.isAsking = false;
    if (this.isStale) this.refresh();
  }
}

const queries = new Map<string, Query<unknown>>();

function queryOf<O extends Operation>(operation: O, params: Params<O>) {
  const key = urlOf(operation, params);
  if (!queries.has(key)) {
    const unused = [...queries].filter(([, query]) => query.users === 0);
    for (const [old] of unused.slice(0, -UNUSED_MAX)) queries.delete(old);
    queries.set(key, new Query(poller(operation, params), ALL_NODES.includes(operation)));
  }
  return queries.get(key) as Query<Result<O>>;
}

/** Reads all answers that are in use and older than the interval. */
export function refreshAll(isChanged = false, interval = INTERVAL) {
  for (const query of queries.values()) query.refresh(isChanged, interval);
}

/** Returns the answer of a GET operation, and keeps it up to date while the component is shown. With null, it asks nothing. */
export function useQuery<O extends Operation>(operation: O, params: Params<O> | null): Answer<Result<O>> {
  const query = params && queryOf(operation, params);
  useEffect(() => {
    if (!query) return undefined;
    query.users++;
    query.refresh(false, 1000);
    return () => { query.users--; };
  }, [query]);
  return query?.answer.value ?? {};
}

/** Keeps an answer up to date for as long as the page is open. */
export function watch<O extends Operation>(operation: O, params: Params<O>) {
  const query = queryOf(operation, params);
  query.users++;
  query.refresh();
  return query.answer;
}
