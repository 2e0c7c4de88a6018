// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const VmBackups = (_: { name: string }) => <h1>VmBackups</h1>;
export const LastBackup = (_: { name: string }) => <div class="card" />;
