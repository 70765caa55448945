/** Machines and containers beside a fabric, which its networks do not let in by default. Each has both address families. */
import type { Container } from "./container.ts";
import type { Host } from "./host.ts";

export interface Outsider {
  readonly container: Container;
  readonly addresses: readonly string[];
}

/** An address in the range of the clouds' metadata services that no cloud uses. */
export const metadataStandIn = "169.254.77.1";

/** Adds a container behind a bridge of the host, which masquerades it as Docker does. */
export function addBridgeGuest(host: Host): Outsider {
  const container = addBehind(
    host,
    "guest",
    ["172.17.0.1/24", "fd17::1/64"],
    ["172.17.0.2/24", "fd17::2/64"],
    "docker0",
  );
  const chain = "chain out { type nat hook postrouting priority 100; iifname docker0 masquerade; }";
  host.run(["nft", `table inet guests { ${chain}; }`]);
  return { container, addresses: ["172.17.0.2", "fd17::2"] };
}

/** Adds a stand-in for a cloud's metadata service, which only this host reaches. */
export function addMetadataService(host: Host): Outsider {
  const container = addBehind(host, "metadata", ["169.254.77.2/24"], [`${metadataStandIn}/24`]);
  return { container, addresses: [metadataStandIn] };
}

function addBehind(
  host: Host,
  name: string,
  gateways: readonly string[],
  addresses: readonly string[],
  bridge?: string,
): Container {
  const container = host.addContainer(name);
  const add = (address: string, link: string) =>
    `ip address add ${address} dev ${link}${address.includes(":") ? " nodad" : ""}`;
  const onHost = [
    `ip link add ${name} up type veth peer name eth0 netns ${container.netns}`,
    ...(bridge ? [`ip link add ${bridge} up type bridge`, `ip link set ${name} master ${bridge}`] : []),
    ...gateways.map((address) => add(address, bridge ?? name)),
  ];
  const inside = [
    "ip link set eth0 up",
    ...addresses.map((address) => add(address, "eth0")),
    ...gateways.map((address) => `ip route add default via ${address.split("/")[0]}`),
  ];
  host.run(["sh", "-ec", onHost.join("\n")]);
  container.run(["sh", "-ec", inside.join("\n")]);
  return container;
}
