// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Networks = () => <h1>Networks</h1>;
