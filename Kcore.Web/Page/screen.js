import { h } from "./dom.js";
import { name as escape } from "./api.js";
import { openSocket } from "./connection.js";

const RETRY = 2000;

/** Connects the screen of a VM, again after each end of the connection. noVNC draws it, in the size of the window. */
export function screen(vm) {
  const state = h("p", { class: "quiet", role: "status" }, "Connecting …"), area = h("div", { class: "screen" }), element = h("div", null, state, area);
  let client, isClosed = false;
  const say = text => { state.textContent = text; state.hidden = !text; };
  const connect = async () => {
    let RFB;
    try { RFB = (await import("./novnc/core/rfb.js")).default; } catch {
      say(
        "The node that serves this page does not have noVNC, which draws the VNC console. Install it there, and load this page again: apt-get install novnc");
      return;
    }
    if (isClosed) return;
    const socket = openSocket(`screen/${escape(vm)}`);
    let reason = "";
    socket.addEventListener("close", event => { reason = event.reason; });
    client = new RFB(area, socket, { shared: true });
    client.scaleViewport = client.resizeSession = true;
    client.addEventListener("connect", () => { say(""); client.focus(); });
    client.addEventListener("disconnect", () => {
      client = null;
      if (isClosed) return;
      say(reason || "The connection has ended.");
      setTimeout(connect, RETRY);
    });
  };
  connect();
  return {
    element,
    close: () => { isClosed = true; client?.disconnect(); },
    reset: () => { client?.sendCtrlAltDel(); client?.focus(); },
    fill: () => { area.requestFullscreen(); client?.focus(); },
  };
}
