// Calls the operations of the API by their ids.

import { request } from "./connection";
import type { Body, Operation, Params, Problem, Result, Schema } from "./types";

/** A request that the daemon or a dialog has refused. */
export class Refusal extends Error {
  constructor(readonly problem: Partial<Problem> & { message: string }) {
    super(problem.message);
  }
}

/** Receives the progress of long work. */
export type Report = (step: Schema<"VmProgress">) => void;

type Values = Record<string, string | number | boolean | string[] | undefined>;

/** A daemon that hangs accepts requests, but never answers. */
const READ_TIMEOUT = 20_000;

const UNCHANGED = 304;

export function routeOf(operation: string) {
  const route = ROUTES[operation];
  if (!route) throw new Refusal({ message: `the web UI does not know the operation ${operation}` });
  return { method: route[0], path: route[1] };
}

/** Values that the path does not name become the query. */
export function urlOf(operation: string, params: object) {
  let { path } = routeOf(operation);
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params as Values)) {
    if (path.includes(`{${name}}`)) path = path.replace(`{${name}}`, encodeURIComponent(String(value)));
    else if (value !== undefined && value !== false) for (const item of [value].flat()) query.append(name, String(item));
  }
  return query.size > 0 ? `${path}?${query}` : path;
}

/** Sends a request without checking its types, and returns the response unless it is a refusal. */
export async function send(operation: string, params: object, body?: unknown, signal?: AbortSignal, knownTag?: string | null) {
  const isFile = body instanceof Blob;
  const response = await request(urlOf(operation, params), {
    method: routeOf(operation).method,
    headers: { "Content-Type": isFile ? "application/octet-stream" : "application/json", ...knownTag && { "If-None-Match": knownTag } },
    body: isFile ? body : JSON.stringify(body),
    signal,
  });
  if (response.ok || response.status === UNCHANGED) return response;
  throw new Refusal(problemIn(await response.text(), response.status));
}

/** A proxy may answer with a page instead of a problem. */
function problemIn(text: string, status: number) {
  try {
    return JSON.parse(text) as Problem;
  } catch {
    return { message: text.startsWith("<") || !text ? `the server has answered with status ${status}` : text };
  }
}

/** Makes all views read their data again. */
export const announceChange = () => dispatchEvent(new Event("changed"));

export async function get<O extends Operation>(operation: O, params: Params<O>, timeout = READ_TIMEOUT) {
  return await (await send(operation, params, undefined, AbortSignal.timeout(timeout))).json() as Result<O>;
}

/** Returns a function that reads an answer as text. The server sends it only if it has changed. */
export function poller(operation: Operation, params: object) {
  let last: { tag: string | null; text: string } | undefined;
  return async () => {
    const response = await send(operation, params, undefined, AbortSignal.timeout(READ_TIMEOUT), last?.tag);
    if (!last || response.status !== UNCHANGED) last = { tag: response.headers.get("ETag"), text: await response.text() };
    return last.text;
  };
}

/** Requests a change that the daemon answers at once. */
export async function call<O extends Operation>(operation: O, params: Params<O>, ...[body]: Body<O>) {
  const result = await (await send(operation, params, body)).json() as Result<O>;
  announceChange();
  return result;
}

/** Reads the lines of a long answer. Leaving the loop closes the connection. */
async function* stepsOf(response: Response) {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  try {
    for (let isDone = false; reader && !isDone;) {
      const { value = "", done } = await reader.read(), lines = (rest + value).split("\n");
      [isDone, rest] = [done, done ? "" : lines.pop() ?? ""];
      yield* lines.filter(line => line.trim()).map(line => JSON.parse(line) as Schema<"VmProgress">);
    }
  } finally {
    reader?.cancel().catch(() => undefined);
  }
}

/** Requests long work, such as the creation of a VM, and waits for its end. */
export const follow = async <O extends Operation>(report: Report, operation: O, params: Params<O>, ...[body]: Body<O>) =>
  endOf(await send(operation, params, body), report);

/** Returns the last step, and the warnings of all steps. Long work can fail in its last line, after the status 200. */
export async function endOf(response: Response, report?: Report) {
  const warnings = new Set<string>();
  let last: Schema<"VmProgress"> = {};
  for await (last of stepsOf(response)) {
    if (last.problem) throw new Refusal({ ...last.problem, details: [...last.problem.details, ...warnings] });
    for (const text of [last.warning ?? [], last.vm?.warnings ?? []].flat()) warnings.add(text);
    report?.(last);
  }
  announceChange();
  return { ...last, warnings: [...warnings] };
}

/** Requests a task, and returns when it has begun. It then closes the connection, because a browser has only six. */
export async function begin<O extends Operation>(operation: O, params: Params<O>, ...[body]: Body<O>) {
  for await (const step of stepsOf(await send(operation, params, body))) {
    if (step.problem) throw new Refusal(step.problem);
    break;
  }
  announceChange();
}

/**
 * Does the same with several objects, and reports all failures together.
 * Objects that are done leave the list, so that another attempt continues with the others.
 */
export async function each<T extends { name: string }>(objects: T[], act: (object: T) => Promise<unknown>) {
  const atOnce = 3, waiting = [...objects], failures: { name: string; error: Error }[] = [];
  await Promise.all(Array.from({ length: atOnce }, async () => {
    for (let object = waiting.shift(); object; object = waiting.shift()) {
      const own = object;
      await act(own).then(() => objects.splice(objects.indexOf(own), 1), (error: Error) => failures.push({ name: own.name, error }));
    }
  }));
  if (failures.length > 1) throw new Refusal({ message: `${failures.length} attempts failed`, details: failures.map(f => `${f.name}: ${f.error.message}`) });
  if (failures[0]) throw failures[0].error;
}
