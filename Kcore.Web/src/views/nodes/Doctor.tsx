// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Doctor = () => <h1>Doctor</h1>;
