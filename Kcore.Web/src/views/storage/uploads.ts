// PLACEHOLDER: its owner replaces this file, and keeps its exports.
import type { Schema, Vm } from "../../api/types";
import { signal } from "@preact/signals";
export const uploads = signal<{ id: string; text: string; progress?: Schema<"TransferProgress">; cancel: () => unknown }[]>([]);
