// PLACEHOLDER: its owner replaces this file, and keeps its exports.
import type { Schema, Vm } from "../../api/types";
export const VmFirewall = (_: { vm: Vm }) => <h1>VmFirewall</h1>;
