// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Nics = () => <h1>Nics</h1>;
