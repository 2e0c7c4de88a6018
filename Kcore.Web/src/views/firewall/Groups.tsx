// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Groups = () => <h1>Groups</h1>;
