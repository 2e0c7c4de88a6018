// The theme follows the system, unless the user has chosen one.

import { signal } from "@preact/signals";

const KEY = "kcore-theme", system = matchMedia("(prefers-color-scheme: dark)");

export const isDark = signal(false);

export function applyTheme() {
  const chosen = localStorage.getItem(KEY);
  document.documentElement.dataset.theme = chosen ?? "system";
  isDark.value = chosen ? chosen === "dark" : system.matches;
}

/** A choice that equals the theme of the system follows the system again. */
export function toggleTheme() {
  if (isDark.value === system.matches) localStorage.setItem(KEY, isDark.value ? "light" : "dark");
  else localStorage.removeItem(KEY);
  applyTheme();
}

system.addEventListener("change", applyTheme);
