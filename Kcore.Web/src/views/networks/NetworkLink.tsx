import { networks } from "../../api/cluster";
import { href } from "../../kit/route";

/** The address of a network includes its node if several nodes have a network with this name. */
export function hrefOfNetwork(name: string, node: string | undefined) {
  const isRepeated = networks.value.filter(network => network.name === name).length > 1;
  return href("networks", node && isRepeated ? `${name}@${node}` : name);
}

/** `node` is that of the network, or of a guest in it. */
export const NetworkLink = ({ name, node }: { name: string; node: string | undefined }) =>
  <a class="name" href={hrefOfNetwork(name, node)}>{name}</a>;
