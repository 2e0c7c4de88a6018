// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const NodeMap = () => <h1>NodeMap</h1>;
