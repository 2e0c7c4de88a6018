import type { Vm } from "../../api/types";
import { labelsOf } from "./vm";

/** Each label leads to the list of the VMs that have it. */
export const Labels = ({ of }: { of: Vm }) =>
  <>{labelsOf(of).map(text => <a key={text} class="chip" href={`#/vms?${new URLSearchParams({ "vms-label": text })}`}>{text}</a>)}</>;
