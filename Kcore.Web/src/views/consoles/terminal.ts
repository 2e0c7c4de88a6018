import { Terminal } from "@xterm/xterm";
import { send } from "../../api/client";
import { openSocket } from "../../api/connection";

const RETRY = 2000;

/** What a guest assumes about a serial console, until somebody tells it another size. */
const COLUMNS = 80, ROWS = 24;

/** The space around the characters, in pixels. */
const PADDING = 12;

/** Returns whether the terminal handles a key. All others are left to the browser. */
function isForGuest(event: KeyboardEvent, terminal: Terminal) {
  const isCombined = event.ctrlKey && !event.altKey && !event.metaKey, key = event.key.toLowerCase();
  if (isCombined && event.shiftKey && key === "c") {
    event.preventDefault();
    if (event.type === "keydown") void navigator.clipboard.writeText(terminal.getSelection());
    return false;
  }

  // Shift and Tab leave the console, so that it is no trap for keyboard users.
  return !(isCombined && key === "v") && !(event.key === "Tab" && event.shiftKey);
}

/** Connects the serial console of a VM, again after each end of the connection. If the VM does not run, it shows the last output. */
export function connectTerminal(element: HTMLElement, vm: string) {
  const terminal = new Terminal({
    cols: COLUMNS, rows: ROWS, fontFamily: getComputedStyle(element).fontFamily, fontSize: innerWidth > 720 ? 15 : 12, scrollback: 5000,
    theme: { background: "#14161b", foreground: "#edeff2" },
  });
  let socket: WebSocket | undefined, isClosed = false, isNew = true, isReplaying = false, reason = "";
  const type = (text: string) => { if (socket?.readyState === WebSocket.OPEN) socket.send(new TextEncoder().encode(text)); };

  // The daemon first repeats the recent output. Programs that asked in it for the position of the cursor no longer wait for an answer.
  function receive({ data }: MessageEvent<ArrayBuffer>) {
    if (isNew) terminal.reset();
    [isReplaying, isNew, reason] = [isReplaying || isNew, false, ""];
    terminal.write(new Uint8Array(data), () => { isReplaying = false; });
  }

  async function end(event: CloseEvent) {
    const now = event.reason || "the connection has ended";
    const log = now !== reason && isNew && !isClosed ? await send("getVmLog", { name: vm }).then(answer => answer.text(), () => "") : "";
    if (isClosed) return;
    if (now !== reason) terminal.write(`${log}\r\n[${now}]\r\n`);
    [isNew, reason] = [true, now];
    setTimeout(connect, RETRY);
  }

  function connect() {
    if (isClosed) return;
    socket = openSocket(`console/${encodeURIComponent(vm)}`);
    socket.binaryType = "arraybuffer";
    socket.onmessage = receive;
    socket.onclose = event => void end(event);
  }

  /** A serial line does not transfer the size of the window, so this types a command for the guest. */
  function fill() {
    const { width, height, top } = (element.querySelector(".xterm-screen") ?? element).getBoundingClientRect();
    const columns = Math.floor((element.clientWidth - 3 * PADDING) / (width / terminal.cols));
    const rows = Math.max(ROWS, Math.floor((innerHeight - top - 2 * PADDING) / (height / terminal.rows)));
    terminal.resize(columns, rows);
    type(`stty cols ${columns} rows ${rows}\r`);
    terminal.focus();
  }

  function close() {
    isClosed = true;
    socket?.close();
    terminal.dispose();
  }

  terminal.open(element);
  terminal.attachCustomKeyEventHandler(event => isForGuest(event, terminal));
  terminal.onData(text => isReplaying || type(text));
  terminal.textarea?.setAttribute("aria-label", `Serial console of ${vm}`);
  terminal.focus();
  connect();
  return { fill, close };
}
