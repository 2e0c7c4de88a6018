// Connections to the server of the page. `kctl ui` uses a cookie. Over HTTPS, each request carries a token instead, because a browser would send a cookie
// to all ports of the host, also to those that guests have published.

export const TOKEN_KEY = "kcore-token";

export const isHttps = location.protocol === "https:";

export const token = () => isHttps ? localStorage.getItem(TOKEN_KEY) : null;

/** @param {string | null} value */
export const keepToken = value => value === null ? localStorage.removeItem(TOKEN_KEY) : localStorage.setItem(TOKEN_KEY, value);

/**
 * @param {string} path
 * @param {RequestInit} [options]
 */
export async function request(path, options) {
  const headers = new Headers(options?.headers);
  if (token()) headers.set("Authorization", `Bearer ${token()}`);
  const response = await fetch(`.${path}`, { ...options, headers });
  if (response.status === 401) dispatchEvent(new Event("unauthenticated"));
  return response;
}

/** @param {string} path */
export function openSocket(path) {
  const secret = token();
  return new WebSocket(`${isHttps ? "wss" : "ws"}://${location.host}${location.pathname}${path}`, secret ? ["kcore", secret] : []);
}
