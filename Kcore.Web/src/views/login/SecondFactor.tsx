import { useMemo } from "preact/hooks";
import { renderSVG } from "uqr";
import { call, get } from "../../api/client";
import { useQuery } from "../../api/query";
import type { Schema } from "../../api/types";
import { Dialog, openDialog } from "../../kit/Dialog";
import { Row, TextField, useForm, type Bound } from "../../kit/Form";
import { notify } from "../../kit/notices";
import { Secret } from "../settings/accounts";
import { normalised } from "./entry";

/** The white margin that a QR code needs, in modules. */
const QUIET_ZONE = 4;

export const CodeField = (field: Bound<string> & { autofocus?: boolean }) =>
  <TextField label="Code" hint="The six digits that the app shows." autocomplete="one-time-code" required {...field} />;

export function Offer({ secret, link }: Schema<"TotpOffer">) {
  const picture = useMemo(() => `data:image/svg+xml,${encodeURIComponent(renderSVG(link, { border: QUIET_ZONE }))}`, [link]);
  return (
    <>
      <p>Scan this with an authenticator app, or type the key into it. Each login then needs a code from the app.</p>
      <img class="qr" src={picture} alt="QR code of the key" width="200" height="200" />
      <Secret text={secret} what="the key" />
    </>
  );
}

/** Without an offer, the dialog removes the second factor. */
function SecondFactor({ offer }: { offer?: Schema<"TotpOffer"> }) {
  const { typed, field } = useForm({ totp: "", password: "" });
  const afterwards = useQuery("getCluster", {}).value?.requiresTotp
    ? "This cluster requires a second factor, so you then set up a new one."
    : "Your password alone then logs you in. For a new phone, turn it off and on again.";

  async function save() {
    await call("setTotp", {}, { secret: offer?.secret, totp: typed.totp, password: normalised(typed.password) });
    notify(offer ? "Your second factor is on" : "Your second factor is off");
  }

  return (
    <Dialog title={offer ? "Set up a second factor" : "Turn your second factor off?"} submit={offer ? "Turn on" : "Turn off"}
      isDanger={!offer} outcome="Your other logins end." onSubmit={save}>
      {offer ? <Offer {...offer} /> : <p>{afterwards}</p>}
      <Row>
        <TextField label="Your password" type="password" autocomplete="current-password" required {...field("password")} />
        <CodeField {...field("totp")} />
      </Row>
    </Dialog>
  );
}

export async function openSecondFactor() {
  const { hasTotp } = await get("whoAmI", {});
  openDialog(<SecondFactor offer={hasTotp ? undefined : await call("offerTotp", {})} />);
}
