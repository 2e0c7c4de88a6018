// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Nodes = () => <h1>Nodes</h1>;
