// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const UploadTile = (_: { onDone: (image: { name: string; kind?: string }) => void }) => <div class="tile" />;
