import type { Schema } from "../../api/types";

type Nic = Schema<"NicInfo"> | Schema<"VmNicInfo">;

export const Learnt = () => <small title="The guest was last seen with this address. Kcore has not assigned it.">learnt</small>;

export const addressesOf = (nic: Nic) => [nic.address ?? nic.learntAddress, nic.ipv6Address ?? nic.learntIpv6Address];

export function NicAddresses({ nic }: { nic: Nic }) {
  const [v4 = "Not known", v6] = addressesOf(nic);
  return <>{v4}<small>{v6}</small>{(nic.learntAddress ?? nic.learntIpv6Address) && <Learnt />}</>;
}
