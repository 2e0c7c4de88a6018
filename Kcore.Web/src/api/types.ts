// The types of the API. `npm run types` generates them from the OpenAPI description.

import type { components, operations } from "../../obj/api";

export type Schema<Name extends keyof components["schemas"]> = components["schemas"][Name];

export type Operation = keyof operations;

type Present<T> = [NonNullable<T>] extends [never] ? unknown : NonNullable<T>;

/** The values for the path and the query of an operation. */
export type Params<O extends Operation> = Present<operations[O]["parameters"]["path"]> & Present<operations[O]["parameters"]["query"]> & object;

/** The body of an operation, as a list of arguments. It is empty if the operation has no body. */
export type Body<O extends Operation> = operations[O] extends { requestBody: { content: infer Content } }
  ? [body: Content extends { "application/json": infer Json } ? Json : Blob]
  : [];

export type Result<O extends Operation> = operations[O]["responses"] extends { 200: { content: { "application/json": infer Json } } } ? Json : never;

export type Vm = Schema<"VmSummary">;
export type Node = Schema<"NodeSummary">;
export type Network = Schema<"NetworkSummary">;
export type Task = Schema<"TaskInfo">;
export type Problem = Schema<"Problem">;
export type Action = Schema<"FindingAction">;
