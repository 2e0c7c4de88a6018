// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Node = (_: { name: string }) => <h1>Node</h1>;
