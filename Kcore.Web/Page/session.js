// Login and logout over HTTPS.

import { h } from "./dom.js";
import { send } from "./api.js";
import { TOKEN_KEY, isHttps, keepToken, request, token } from "./connection.js";
import { button, copied, head } from "./parts.js";

const RETRY = 3000;

/** @param {Node[]} content */
const show = (...content) => document.getElementById("view")?.replaceChildren(...content);

/** Exchanges the code of a login link for a token. Returns the reason of a failure. */
async function useLink() {
  const code = location.hash.slice(1);
  history.replaceState(null, "", "/");
  try {
    keepToken((await send("POST", "/v1/login", { code })).token);
    return null;
  } catch (error) {
    return `The link did not work: ${error instanceof Error ? error.message : error}`;
  }
}

/**
 * Waits until the daemon answers.
 * @returns {Promise<{ name: string, role: string } | null>} Null without a valid token.
 */
async function identify() {
  while (token()) {
    const response = await request("/v1/whoami").catch(() => null);
    if (response?.ok) return response.json();
    if (response?.status === 401) break;
    show(h("p", { role: "alert" }, "kcored does not answer. This page continues by itself when there is an answer."));
    await new Promise(done => setTimeout(done, RETRY));
  }
  return null;
}

async function logOut() {
  try { await request("/v1/logout", { method: "POST" }); } finally {
    keepToken(null);
    location.reload();
  }
}

/** Returns whether the page may start. Otherwise it says how to log in. */
export async function enter() {
  if (!isHttps) return true;
  const failure = location.pathname === "/login" ? await useLink() : null, user = await identify();
  document.body.dataset["role"] = user?.role ?? "none";
  if (!user) {
    show(head("Log in"),
      h("p", { role: "alert" }, failure ?? (token() ? "Your login has expired or was revoked." : "You are not logged in.")),
      h("p", null, "Open a login link in this browser. It works once. An admin creates it with:"),
      copied("kctl create user NAME --role operator"));
    return false;
  }
  document.getElementById("connection")?.after(
    h("span", { id: "user" }, `${user.name} (${user.role}) `, button("Log out", logOut, { id: "logout", class: "button small" })));

  // A reload removes all data from the page. "storage" reports a login or logout in another tab.
  addEventListener("unauthenticated", () => location.reload(), { once: true });
  addEventListener("storage", event => { if (event.key === TOKEN_KEY) location.reload(); });
  return true;
}
