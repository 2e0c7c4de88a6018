// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const importVm = (): unknown => undefined;
