// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Group = (_: { name: string }) => <h1>Group</h1>;
