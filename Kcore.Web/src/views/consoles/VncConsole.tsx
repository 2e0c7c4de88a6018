import type RFB from "@novnc/novnc";
import { useEffect, useRef, useState } from "preact/hooks";
import { openSocket } from "../../api/connection";
import { Button } from "../../kit/Button";
import { PageHead } from "../../kit/Layout";
import { notifyError } from "../../kit/notices";
import { href } from "../../kit/route";
import "./consoles.css";

const RETRY = 2000;

/** Connects the display of a VM, again after each end of the connection. noVNC draws it, in the size of the window. */
export function VncConsole({ name }: { name: string }) {
  const area = useRef<HTMLDivElement>(null), leave = useRef<HTMLDivElement>(null), client = useRef<RFB | undefined>(undefined);
  const [state, setState] = useState("Connecting…");
  useEffect(() => {
    let isClosed = false, reason = "";

    async function connect() {
      const { default: Client } = await import("@novnc/novnc");
      if (isClosed || !area.current) return;
      const socket = openSocket(`screen/${encodeURIComponent(name)}`);
      socket.addEventListener("close", event => { reason = event.reason; });
      const rfb = client.current = new Client(area.current, socket, { shared: true });
      rfb.scaleViewport = rfb.resizeSession = true;
      rfb.background = "none";
      rfb.addEventListener("connect", () => { setState(""); rfb.focus(); });
      rfb.addEventListener("disconnect", () => {
        client.current = undefined;
        setState(reason || "The connection has ended.");
        setTimeout(() => void connect(), RETRY);
      });
    }

    connect().catch(notifyError);
    return () => {
      isClosed = true;
      client.current?.disconnect();
    };
  }, [name]);

  // The guest gets all keys, also Tab, so keyboard users need a way out.
  function onKeyDownCapture(event: KeyboardEvent) {
    if (event.key !== "Escape" || !event.shiftKey) return;
    event.stopPropagation();
    leave.current?.querySelector("a")?.focus();
  }

  const act = (run: () => unknown) => async () => { await run(); client.current?.focus(); };
  return (
    <>
      <PageHead title={`VNC console of ${name}`} parent={{ title: name, href: href("vms", name) }}>
        <Button onClick={act(() => undefined)}>Use the keyboard</Button>
        <Button onClick={act(() => client.current?.sendCtrlAltDel())}>Ctrl+Alt+Del</Button>
        <Button onClick={act(() => area.current?.requestFullscreen())}>Full screen</Button>
        <div ref={leave}><Button href={href("vms", name)}>Close</Button></div>
      </PageHead>
      <p class={state ? "quiet" : "unseen"} role="status">{state || "Connected."}</p>
      <div ref={area} class="screen guest-input" onKeyDownCapture={onKeyDownCapture} />
      <small>The guest sets the layout of the keyboard. Shift+Esc leaves the console.</small>
    </>
  );
}
