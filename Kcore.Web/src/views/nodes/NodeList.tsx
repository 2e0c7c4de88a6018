// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const NodeList = (_: { mostUrgent?: number }) => <h1>NodeList</h1>;
