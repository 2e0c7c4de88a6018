import { signal } from "@preact/signals";
import type { Operation, Schema } from "./types";

/** The user of the web UI. Undefined before the login. */
export const user = signal<Schema<"AccountInfo">>();

/** Whether the role of the user allows an operation. The daemon derives this from the declarations of its routes. */
export const may = (operation: Operation) => user.value?.operations?.includes(operation) ?? false;
