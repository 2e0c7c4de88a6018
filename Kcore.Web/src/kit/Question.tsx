// The question before an action that has no dialog of its own.

import { Dialog, openDialog } from "./Dialog";
import { inOwnZone } from "./format";

/** Acts at once, unless the dry run has warnings. */
export async function askFirst(title: string, submit: string, send: (dryRun: boolean) => Promise<{ warnings?: string[] }>) {
  const { warnings = [] } = await send(true);
  if (warnings.length === 0) {
    await send(false);
    return;
  }

  openDialog(
    <Dialog title={title} submit={submit} isDanger onSubmit={async () => { await send(false); }}>
      {warnings.map(text => <p key={text} class="sentence">{inOwnZone(text)}</p>)}
    </Dialog>,
  );
}
