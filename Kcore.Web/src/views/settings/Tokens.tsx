// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Tokens = () => <h1>Tokens</h1>;
