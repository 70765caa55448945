/** Stacks of links: below the node's address, or on a second cable that then leads to the outside. */
import type { Site } from "../site.ts";
import { bridgeNetfilter, families, type Wire } from "../twins.ts";
import type { Part } from "./part.ts";

type Layer = keyof typeof layers;

interface Stack {
  readonly layers: readonly Layer[];
  /** Whether the cache serves it as the uplink, and beside it. */
  readonly served: readonly ("uplink" | "beside")[];
  /** The cable keeps an address of its own, in another subnet. */
  readonly isAddressed?: boolean;
  readonly hasNetfilter?: boolean;
  /** A qdisc for the top link that needs several queues, as only a bond has them here. */
  readonly qdisc?: string;
}

const vlanId = 100;

/** Each returns the script that puts the link `upper` on `lower`. */
const layers = {
  bridge: (upper, lower) => `ip link add ${upper} type bridge; ip link set ${lower} master ${upper}`,
  macvlan: (upper, lower) => `ip link add ${upper} link ${lower} type macvlan mode bridge`,
  ipvlan: (upper, lower) => `ip link add ${upper} link ${lower} type ipvlan mode l2`,
  vlan: (upper, lower) => `ip link add ${upper} link ${lower} type vlan id ${vlanId}`,
  bond: (upper, lower) =>
    `ip link add ${upper} type bond mode active-backup; ip link set ${lower} down; ip link set ${lower} master ${upper}`,
} satisfies Record<string, (upper: string, lower: string) => string>;

const both = ["uplink", "beside"] as const;
const stacks: Readonly<Record<string, Stack>> = {
  veth: { layers: [], served: both },
  bridge: { layers: ["bridge"], served: ["uplink"] },
  "bridge with br_netfilter": { layers: ["bridge"], served: [], hasNetfilter: true },
  "bridge on an addressed link": { layers: ["bridge"], served: [], isAddressed: true },
  macvlan: { layers: ["macvlan"], served: both },
  "macvlan on an addressed link": { layers: ["macvlan"], served: both, isAddressed: true },
  "macvlan on a bridge with br_netfilter": { layers: ["bridge", "macvlan"], served: [], hasNetfilter: true },
  "bridge on a macvlan of an addressed link": {
    layers: ["macvlan", "bridge"],
    served: [],
    isAddressed: true,
  },
  "ipvlan on an addressed link": { layers: ["ipvlan"], served: [], isAddressed: true },
  bond: { layers: ["bond"], served: both },
  "bond with mq": { layers: ["bond"], served: both, qdisc: "mq" },
  VLAN: { layers: ["vlan"], served: both },
  "VLAN of an addressed link": { layers: ["vlan"], served: both, isAddressed: true },
  "VLAN of a bond": { layers: ["bond", "vlan"], served: both },
  "VLAN of a bridge with br_netfilter": { layers: ["bridge", "vlan"], served: [], hasNetfilter: true },
  "bridge on a VLAN of an addressed link": { layers: ["vlan", "bridge"], served: [], isAddressed: true },
};

export const linkParts: readonly Part[] = both.flatMap((slot) =>
  Object.entries(stacks).map(([name, stack]) => ({
    name: `${slot}: ${name}`,
    isServed: stack.served.includes(slot),
    slot,
    probe: stack.layers
      .map((layer, index) => layers[layer](`up${index}`, index ? `up${index - 1}` : "probe"))
      .join("; "),
    apply(site) {
      const wire = site.twin.wires[slot];
      const top = build(site, wire, stack, slot === "uplink");
      site.links["way out"] = top;
      site.publicAddresses = wire.addresses;
      if (slot === "uplink") site.links.uplink = top;
    },
  })),
);

/** Returns the link that has the wire's addresses now. */
function build(site: Site, wire: Wire, stack: Stack, isUplink: boolean): string {
  const { router, places } = site.twin;
  const occupy = (link: string) =>
    families
      .flatMap((family) => [
        `ip address replace ${wire.addresses[family]}/${family === 4 ? "24" : "64"} dev ${link}`,
        `ip -${family} route replace ${isUplink ? "default" : places.outside.addresses[family]} via ${wire.gateways[family]} dev ${link} onlink`,
      ])
      .join("; ");
  const vacate = (link: string) => `ip address flush dev ${link} scope global`;
  const forget = `ip neighbour flush dev s${wire.segment}`;
  site.change(":", forget, router);
  if (stack.hasNetfilter) site.change(bridgeNetfilter(1), bridgeNetfilter(0));
  if (stack.layers.includes("vlan")) {
    const tagged = `vlan${wire.segment}`;
    const script = `ip link set ${wire.port} nomaster; ${layers.vlan(tagged, wire.port)}; ip link set ${tagged} master s${wire.segment} up`;
    site.change(script, `ip link delete ${tagged}; ip link set ${wire.port} master s${wire.segment}`, router);
  }
  const names = stack.layers.map((layer) => `${layer}${wire.segment}`);
  const top = names.at(-1) ?? wire.link;
  const script = stack.layers.map(
    (layer, index) =>
      `${layers[layer](`${names[index]}`, names[index - 1] ?? wire.link)}; ip link set ${names[index]} up`,
  );
  const spare = stack.isAddressed ? [`ip address add 10.78.${wire.segment}.2/24 dev ${wire.link}`] : [];
  const undo = [
    ...(isUplink
      ? []
      : families.map((family) => `ip -${family} route flush ${places.outside.addresses[family]}`)),
    ...names.toReversed().map((name) => `ip link delete ${name}`),
    vacate(wire.link),
    `ip link set ${wire.link} up`,
  ];
  site.change(
    [vacate(wire.link), ...script, ...spare, occupy(top)].join("; "),
    [...undo, ...(isUplink ? [occupy(wire.link)] : [])].join("; "),
  );
  if (stack.qdisc) site.change(`tc qdisc add dev ${top} root ${stack.qdisc}`, "");
  site.change(forget, "", router);
  return top;
}
