/**
 * Draws the parts of a host. An even seed has only parts that the cache must serve. An odd seed adds a few others: many
 * would hide each other, because one is enough for the cache to step aside.
 */
import { tryRun } from "../../lab/command.ts";
import { iptablesParts } from "./iptables.ts";
import { linkParts } from "./links.ts";
import { nftParts } from "./nft.ts";
import { type Part, randomOf } from "./part.ts";
import { routingParts } from "./routing.ts";
import { filterParts, programParts, queueParts } from "./traffic-control.ts";

/** In the order of their application. `served` is the chance of each served part, `other` that of one other part of the group. */
const groups = [
  { name: "links", parts: linkParts, served: 0.25, other: 0.4 },
  { name: "queues", parts: queueParts, served: 0.1, other: 0.1 },
  { name: "filters", parts: filterParts, served: 0, other: 0.3 },
  { name: "programs", parts: programParts, served: 0.2, other: 0.3 },
  { name: "routing", parts: routingParts, served: 0.3, other: 0 },
  { name: "nft", parts: nftParts, served: 0.1, other: 0.4 },
  { name: "iptables", parts: iptablesParts, served: 0.1, other: 0.2 },
];

export const catalogue: readonly Part[] = groups.flatMap(({ parts }) => parts);

const probed = new Map<string, boolean>();

/** By default, leaves out what this kernel lacks. */
export function drawParts(seed: number, isUsable = isPossible): Part[] {
  const lotOf = (name: string) => randomOf(seed, `lot of ${name}`).next();
  const ranked = (parts: readonly Part[]) =>
    parts
      .map((part) => ({ part, lot: lotOf(part.name) }))
      .toSorted((a, b) => a.lot - b.lot)
      .map(({ part }) => part);
  const others = groups
    .filter(({ name, other }) => seed % 2 === 1 && lotOf(name) < other)
    .flatMap(({ parts }) => ranked(parts).find((part) => !part.isServed && isUsable(part)) ?? []);
  const served = groups.flatMap(({ parts, served }) =>
    ranked(parts.filter((part) => part.isServed && lotOf(part.name) < served && isUsable(part))),
  );
  const drawn = [...others, ...served].filter(
    (part, index, all) => !part.slot || all.findIndex(({ slot }) => slot === part.slot) === index,
  );
  return catalogue.filter((part) => drawn.includes(part));
}

export function isPossible({ probe }: Part): boolean {
  if (!probe) return true;
  const command = ["unshare", "--net", "sh", "-ec", `ip link add probe type veth; ${probe}`];
  if (!probed.has(probe)) probed.set(probe, tryRun(command).status === 0);
  return probed.get(probe) === true;
}
