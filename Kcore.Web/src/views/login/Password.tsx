import { call, get } from "../../api/client";
import type { Schema } from "../../api/types";
import { user } from "../../api/user";
import { Dialog } from "../../kit/Dialog";
import { TextField, useForm } from "../../kit/Form";
import { notify } from "../../kit/notices";
import { normalised } from "./entry";

const LENGTH_MIN = 10;

/** The fields for a new password. `save` sets it, and returns the account as it is afterwards. */
export function useNewPassword(account: Schema<"AccountInfo">) {
  const { typed, field } = useForm({ current: "", password: "" }), needsCurrent = !account.mayResetPassword;

  async function save() {
    await call("setPassword", {}, { password: normalised(typed.password), currentPassword: needsCurrent ? normalised(typed.current) : undefined });
    return await get("whoAmI", {});
  }

  // A password manager needs the name to know whose password it stores.
  const fields = (
    <>
      <input hidden readOnly name="name" autocomplete="username" value={account.name} />
      {needsCurrent && <TextField label="Current password" type="password" autocomplete="current-password" required autofocus {...field("current")} />}
      <TextField label="New password" type="password" autocomplete="new-password" required autofocus={!needsCurrent} {...field("password")}
        hint={`At least ${LENGTH_MIN} characters. Several words with spaces are a good choice.`} />
    </>
  );
  return { fields, save };
}

export function ChangePassword({ account }: { account: Schema<"AccountInfo"> }) {
  const { fields, save } = useNewPassword(account);

  async function change() {
    user.value = await save();
    notify("Your password was changed");
  }

  return <Dialog title="Change your password" submit="Set password" outcome="Your other logins end." onSubmit={change}>{fields}</Dialog>;
}
