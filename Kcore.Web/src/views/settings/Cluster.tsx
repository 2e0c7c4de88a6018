// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Cluster = () => <h1>Cluster</h1>;
