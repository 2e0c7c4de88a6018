// PLACEHOLDER: its owner replaces this file, and keeps its exports.
import { networks } from "../../api/cluster";
export const networkChoices = () => networks.value.map(n => ({ value: n.name, label: n.name, type: n.type }));
