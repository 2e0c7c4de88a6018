// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Backups = () => <h1>Backups</h1>;
