// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const createNetwork = (): unknown => undefined;
