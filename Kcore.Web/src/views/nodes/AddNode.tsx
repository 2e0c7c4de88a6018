// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const addNode = (_: { isWitness?: boolean } = {}): unknown => undefined;
