// Requests to the API of kcored. `kctl ui` or the web process passes them on, below the address of the page.

import { percent, size } from "./dom.js";
import { request } from "./connection.js";

export class Refused extends Error {
  constructor(problem) {
    super(problem.message);
    this.code = problem.code;
    this.details = problem.details ?? [];
    this.next = problem.next;
  }
}

async function answer(response) {
  if (response.ok) return response;
  const text = await response.text();
  let problem;
  try { problem = JSON.parse(text); } catch { problem = { message: text || `status ${response.status}` }; }
  throw new Refused(problem);
}

/** @param limit Milliseconds until the request fails. A daemon that hangs accepts requests, but never answers. */
export const get = async (path, limit = 20000) => (await answer(await request(path, { signal: AbortSignal.timeout(limit) }))).json();

export const bytes = async path => new Uint8Array(await (await answer(await request(path))).arrayBuffer());

/** Asks for a change. The page then reads its data again. */
export async function send(method, path, body) {
  const options = { method, body: body === undefined ? undefined : JSON.stringify(body), headers: { "Content-Type": "application/json" } };
  const result = await (await answer(await request(path, options))).json();
  dispatchEvent(new Event("changed"));
  return result;
}

/**
 * Does the same with several objects, and reports all failures together. Objects that are done leave the list, so that another attempt continues with the others.
 * @param atOnce A browser has six connections for all tabs, and the page needs some of them.
 */
export async function each(objects, act, atOnce = 3) {
  const waiting = [...objects], failures = [];
  await Promise.all(Array.from({ length: atOnce }, async () => {
    while (waiting.length > 0) {
      const object = waiting.shift();
      await act(object).then(() => objects.splice(objects.indexOf(object), 1), error => failures.push({ object, error }));
    }
  }));
  if (failures.length === 1) throw failures[0].error;
  if (failures.length > 1) throw new Refused({ message: `${failures.length} attempts failed`, details: failures.map(({ object, error }) => `${object.name ?? object}: ${error.message}`) });
}

/** Sends a request whose answer has one JSON object per line, and passes each of them on as it arrives. */
export async function lines(path, options, take) {
  const response = await answer(await request(path, options));
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (; ;) {
    const { value, done } = await reader.read();
    const parts = (rest + (value ?? "")).split("\n");
    rest = done ? "" : parts.pop();
    for (const part of parts) if (part.trim()) take(JSON.parse(part));
    if (done) return;
  }
}

/**
 * Asks for a change that takes long, such as the creation of a VM. Reports the progress as text, and returns the last answer.
 * @param {Set<string>} [warnings] Receives the warnings of the task and of its receipt. A refusal has them among its details.
 */
export async function long(path, body, report, warnings = new Set()) {
  let begun, last;
  await lines(path, { method: "POST", body: JSON.stringify(body), headers: { "Content-Type": "application/json" } }, step => {
    last = step;
    if (step.problem) throw new Refused({ ...step.problem, details: [...step.problem.details ?? [], ...warnings] });
    for (const text of step.vm?.warnings ?? []) warnings.add(text);
    if (step.warning) {
      warnings.add(step.warning);
      report(`Warning: ${step.warning}`);
    }
    else if (step.progress) {
      if (begun?.what !== step.progress.what) begun = { what: step.progress.what, done: step.progress.doneBytes, at: Date.now() };
      report(`${step.progress.what}: ${amount(step.progress, begun)}`);
    }
    else if (step.state) report(step.state);
  });
  dispatchEvent(new Event("changed"));
  return last;
}

/** Asks for a task, and returns when it has begun. Closes the connection then, because a browser has only six. */
export async function begin(path, body) {
  const begun = new AbortController();
  await lines(path, { method: "POST", body: JSON.stringify(body), headers: { "Content-Type": "application/json" }, signal: begun.signal }, step => {
    if (step.problem) throw new Refused(step.problem);
    begun.abort();
  }).catch(error => { if (error.name !== "AbortError") throw error; });
  dispatchEvent(new Event("changed"));
}

/** The part of a transfer that is done, and the remaining time at its average speed. */
function amount({ doneBytes, totalBytes }, begun) {
  if (!totalBytes) return size(doneBytes);
  const seconds = (Date.now() - begun.at) / 1000, left = seconds * (totalBytes - doneBytes) / (doneBytes - begun.done);
  return `${percent(doneBytes, totalBytes)} % of ${size(totalBytes)}${seconds > 2 && left >= 1 && left < Infinity ? `, ${left < 120 ? `${Math.round(left)} s` : `${Math.round(left / 60)} min`} left` : ""}`;
}

export const name = encodeURIComponent;
