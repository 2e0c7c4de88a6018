// PLACEHOLDER: its owner replaces this file, and keeps its exports.
import type { Schema, Vm } from "../../api/types";
export const VmNetwork = (_: { vm: Vm; detail: Schema<"VmDetail"> }) => <h1>VmNetwork</h1>;
