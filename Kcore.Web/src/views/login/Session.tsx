// PLACEHOLDER: its owner replaces this file, and keeps its exports.
import type { ComponentChildren } from "preact";
import { get } from "../../api/client";
import { user } from "../../api/user";
import type { Items } from "../../kit/Menu";
void get("whoAmI", {}).then(me => { user.value = me; });
export const Session = ({ children }: { children: ComponentChildren }) => user.value ? <>{children}</> : null;
export const accountItems = (): Items => [];
