import { h, phone } from "./dom.js";
import { bytes, name as escape } from "./api.js";
import { openSocket } from "./connection.js";

const RETRY = 2000;

/** What a guest assumes about a serial console, until somebody tells it another size. */
const COLUMNS = 80, ROWS = 24;

/** Loads xterm.js. The package that contains it reports all events to Blazor, which does not exist here. */
async function load() {
  globalThis.DotNet = { invokeMethod: () => true, invokeMethodAsync() { } };
  await import("./xterm.js");
  return globalThis.XtermBlazor;
}

/** The font size at which all columns fit into a narrow screen. A character is about 0.6 times as wide. */
const fittingFont = () => Math.floor((document.documentElement.clientWidth - 30) / COLUMNS / 0.061) / 10;

/** Returns whether the terminal handles a key. All others are left to the browser. */
function isForGuest(event, screen) {
  const isCombined = event.ctrlKey && !event.altKey && !event.metaKey, key = event.key.toLowerCase();
  if (isCombined && event.shiftKey && key === "c") {
    event.preventDefault();
    if (event.type === "keydown") navigator.clipboard.writeText(screen.getSelection());
    return false;
  }

  // Shift and Tab leave the console, so that it is no trap for keyboard users.
  return !(isCombined && key === "v") && !(event.key === "Tab" && event.shiftKey);
}

/** Connects the serial console of a VM, again after each end of the connection. If the VM does not run, it shows the last output. */
export function terminal(vm) {
  const element = h("div", { class: "console" });
  let socket, screen, isClosed = false, isNew = true, isRepeated = false, reason = "";
  const type = text => { if (socket?.readyState === WebSocket.OPEN) socket.send(new TextEncoder().encode(text)); };
  const connect = () => {
    if (isClosed) return;
    socket = openSocket(`console/${escape(vm)}`);
    socket.binaryType = "arraybuffer";
    socket.onmessage = event => {
      // The daemon first repeats the recent output. Programs in it that asked for the position of the cursor do not wait for an answer any more.
      if (isNew) screen.reset();
      isRepeated ||= isNew;
      [isNew, reason] = [false, ""];
      screen.write(new Uint8Array(event.data), () => { isRepeated = false; });
    };
    socket.onclose = async event => {
      if (isClosed) return;
      const now = event.reason || "the connection has ended";
      if (now !== reason && isNew) await bytes(`/v1/vms/${escape(vm)}/log`).then(log => screen.write(log), () => { });
      if (now !== reason) screen.write(`\r\n[${now}]\r\n`);
      [isNew, reason] = [true, now];
      setTimeout(connect, RETRY);
    };
  };
  load().then(xterm => {
    if (isClosed) return;
    xterm.registerTerminal(vm, element, { cols: COLUMNS, rows: ROWS, fontFamily: "ui-monospace, monospace", fontSize: phone.matches ? fittingFont() : 15,
      scrollback: 5000 }, []);
    screen = xterm.getTerminalById(vm);
    screen.attachCustomKeyEventHandler(event => isForGuest(event, screen));
    screen.onData(text => isRepeated || type(text));
    screen.textarea.setAttribute("aria-label", `Serial console of ${vm}`);
    screen.focus();
    connect();
  });
  return {
    element,
    close: () => { isClosed = true; socket?.close(); if (screen) globalThis.XtermBlazor.disposeTerminal(vm); },

    /** Uses the whole window. A serial line does not transfer the size, so this types a command for the guest. */
    fill: () => {
      const cell = element.querySelector(".xterm-screen"), { left, top } = cell.getBoundingClientRect();
      const columns = Math.floor((document.documentElement.clientWidth - 2 * left) / (cell.clientWidth / screen.cols));
      const rows = Math.max(ROWS, Math.floor((innerHeight - top - left) / (cell.clientHeight / screen.rows)));
      screen.resize(columns, rows);
      type(`stty cols ${columns} rows ${rows}\r`);
      screen.focus();
    },
  };
}
