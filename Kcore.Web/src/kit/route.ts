// The address of the present view, such as #/vms/web-01/hardware?filter=x.

import { computed, signal } from "@preact/signals";

const hash = signal(location.hash);
addEventListener("hashchange", () => { hash.value = location.hash; });

function decode(part: string) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

export const path = computed(() => hash.value.replace(/^#\/?|\?.*/g, ""));

export const route = computed(() => {
  const [page = "", name = "", tab = ""] = path.value.split("/").map(decode);
  return { page: page || "overview", name, tab };
});

/** Filters and orders are in the address, so that a reload and a bookmark keep them. */
export const query = computed(() => new URLSearchParams(hash.value.split("?")[1]));

export const href = (...parts: string[]) => `#/${parts.map(encodeURIComponent).join("/")}`;

export const go = (address: string) => { location.hash = address; };

/** An empty value removes the parameter. */
export function setQuery(name: string, value: string) {
  const all = new URLSearchParams(query.peek());
  if (value) all.set(name, value);
  else all.delete(name);
  history.replaceState(null, "", `#/${path.peek()}${all.size > 0 ? `?${all}` : ""}`);
  hash.value = location.hash;
}
