// PLACEHOLDER: its owner replaces this file, and keeps its exports.
export const Images = () => <h1>Images</h1>;
