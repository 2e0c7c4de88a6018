// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Alerts = () => <h1>Alerts</h1>;
export const addAlert = (): unknown => undefined;
