// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Users = () => <h1>Users</h1>;
