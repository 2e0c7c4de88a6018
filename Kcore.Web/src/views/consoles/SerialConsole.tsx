import { useEffect, useRef, useState } from "preact/hooks";
import { Button } from "../../kit/Button";
import { PageHead } from "../../kit/Layout";
import { notifyError } from "../../kit/notices";
import { href } from "../../kit/route";
import type { connectTerminal } from "./terminal";
import "./consoles.css";

export function SerialConsole({ name }: { name: string }) {
  const element = useRef<HTMLDivElement>(null), [line, setLine] = useState<ReturnType<typeof connectTerminal>>();
  useEffect(() => {
    // The terminal is large, so the browser loads it only for this view.
    const opened = import("./terminal").then(({ connectTerminal }) => element.current ? connectTerminal(element.current, name) : undefined);
    opened.then(setLine, notifyError);
    return () => void opened.then(terminal => terminal?.close(), () => undefined);
  }, [name]);
  return (
    <>
      <PageHead title={`Console of ${name}`} parent={{ title: name, href: href("vms", name) }}>
        <Button disabled={!line} onClick={line?.fill}>Fill the window</Button>
        <Button href={href("vms", name)}>Close</Button>
      </PageHead>
      <div ref={element} class="console guest-input" />
      <small>
        Copy with Ctrl+Shift+C, and paste with Ctrl+V. Shift+Tab leaves the console. “Fill the window” types a command that tells the guest the new size,
        so use it at a shell prompt.
      </small>
    </>
  );
}
