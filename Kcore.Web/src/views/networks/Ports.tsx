// PLACEHOLDER: its owner replaces this file, and keeps its exports.
import type { Schema, Vm } from "../../api/types";
export const Ports = () => <h1>Ports</h1>;
export const forwardPort = (_vm?: Vm): unknown => undefined;
