// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Disks = () => <h1>Disks</h1>;
