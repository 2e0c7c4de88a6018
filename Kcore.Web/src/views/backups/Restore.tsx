// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const restoreVm = (_schedule: string, _vm: string): unknown => undefined;
