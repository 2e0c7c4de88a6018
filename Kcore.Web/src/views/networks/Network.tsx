// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Network = (_: { name: string }) => <h1>Network</h1>;
