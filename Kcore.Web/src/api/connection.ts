// Connections to the server of the web UI. `kctl ui` uses a cookie. Over HTTPS, each request carries a token instead, because a browser would send a
// cookie to all ports of the host, also to those that are forwarded to guests.

export const TOKEN_KEY = "kcore-token";

export const isHttps = location.protocol === "https:";

export const token = () => isHttps ? localStorage.getItem(TOKEN_KEY) : null;

export const keepToken = (value: string | null) => value === null ? localStorage.removeItem(TOKEN_KEY) : localStorage.setItem(TOKEN_KEY, value);

/** The path is below the address of the web UI. A refused token causes the event `unauthenticated`. */
export async function request(path: string, options: RequestInit = {}) {
  const headers = new Headers(options.headers), secret = token();
  if (secret) headers.set("Authorization", `Bearer ${secret}`);
  const response = await fetch(`.${path}`, { ...options, headers });
  if (response.status === 401) dispatchEvent(new Event("unauthenticated"));
  return response;
}

/** A browser cannot add headers to a WebSocket, so the token is a subprotocol. */
export function openSocket(path: string) {
  const secret = token();
  return new WebSocket(`${isHttps ? "wss" : "ws"}://${location.host}${location.pathname}${path}`, secret ? ["kcore", secret] : []);
}
