import { useEffect } from "preact/hooks";
import { useQuery } from "../../api/query";
import { Select, type Bound } from "../../kit/Form";
import { size } from "../../kit/format";

const USUAL = "default";

/**
 * Chooses the storage of a VM. Shows nothing while the nodes have only their usual directories.
 * @param node Empty if the node is not known yet.
 * @param otherwise What happens without a choice.
 */
export function StorageSelect({ node, otherwise, ...field }: Bound<string> & { node: string; otherwise: string }) {
  const all = useQuery("listStorages", {}).value?.storages, storages = all?.filter(one => !node || one.node === node) ?? [];

  // The user may have chosen the storage before the node.
  const isLacking = field.value !== "" && storages.length > 0 && storages.every(one => one.name !== field.value);
  useEffect(() => { if (isLacking) field.onChange(""); });
  if (!field.value && storages.every(one => one.name === USUAL)) return null;
  const free = new Map(storages.map(({ name, space }) => [name, node && space ? ` · ${size(space.freeBytes)} free` : ""]));
  const names = new Set([...free.keys(), field.value].filter(Boolean));
  const options = [...names].map(name => ({ value: name, label: `${name}${free.get(name) ?? ""}` }));
  return <Select label="Storage" options={[{ value: "", label: otherwise }, ...options]} {...field} />;
}
