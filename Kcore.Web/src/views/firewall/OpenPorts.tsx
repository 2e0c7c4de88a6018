import { listOf } from "../../kit/format";
import { keyOf, type Port } from "../networks/forwarding";

/** The forwarded ports beside the rules of a firewall group, because they admit connections too. */
export const OpenPorts = ({ ports }: { ports: Port[] }) => ports.length > 0 && (
  <ul class="bullets open-ports">
    {ports.map(port => (
      <li key={keyOf(port)}>
        Port {port.port}/{port.protocol} of the hosts leads to port {port.targetPort} of {port.guest}.{" "}
        {port.limitedBy.length > 0 ? `The rules of ${listOf(port.limitedBy)} limit it.` : <b>Everybody may connect there.</b>}
      </li>
    ))}
  </ul>
);
