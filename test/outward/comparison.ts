/** Compares the views from the same places of machines with and without Heddle. */
import { expect } from "vitest";
import type { Machine, Place } from "./machine.ts";
import type { Survey, View } from "./observer.ts";
import { names, records, servers, standIns } from "./outside.ts";

export interface Expectation {
  /** Results that the view from the plain host must have, so that no comparison passes because nothing works. */
  readonly ofHost: View;
  readonly survey?: Partial<Survey> | undefined;
  /** Matches the lines of `differences` that docs/guides/hosts.md#outgoing-traffic lists. */
  readonly listed?: RegExp;
}

/** Has the machine without Heddle for each place. */
export type Reference = (place: Place) => Machine;

const everything = { servers: [...servers[4], ...servers[6]], names, records };
/** Heddle's networks deny these. DNS at the same address stays open. */
const metadataCalls = ["tcp", "udp", "large udp"].map((way) => `${way} ${standIns.linkLocal}`);

/** Returns the results of a host that the outside sees with these addresses. */
export function seenAs(ipv4: string, ipv6: string): View {
  return { [`tcp ${servers[4][0]}`]: ipv4, [`tcp ${servers[6][0]}`]: ipv6 };
}

/** Returns a line for each result of a node that is not that of plain Docker. */
async function differences(
  reference: Reference,
  nodes: Readonly<Record<string, Machine>>,
  places: readonly Place[],
  { ofHost, survey, listed }: Expectation,
): Promise<string[]> {
  const look = (machine: Machine, place: Place) => machine.look(place, { ...everything, ...survey });
  const views = await Promise.all(
    places.map(async (place) => {
      const machines = [reference(place), ...Object.values(nodes)];
      const [plain = {}, ...others] = await Promise.all(machines.map((each) => look(each, place)));
      return { place, plain, others };
    }),
  );
  const host = views.find(({ place }) => place === "host")?.plain ?? {};
  const unmet = Object.entries(ofHost).flatMap(([key, value]) =>
    host[key] === value ? [] : `plain Docker, host, ${key}: ${host[key]} instead of ${value}`,
  );
  const differing = views.flatMap(({ place, plain, others }) =>
    Object.keys(nodes).flatMap((node, i) =>
      Object.entries(others[i] ?? {}).flatMap(([key, value]) => {
        if (place === "own network" && metadataCalls.includes(key))
          return value === "none" ? [] : `${node}, ${place}, ${key}: ${value} instead of none`;
        // A container may reach what its host reaches, also where Docker's bridge does not.
        const isBetter = plain[key] === "none" && value === host[key];
        return value === plain[key] || isBetter
          ? []
          : `${node}, ${place}, ${key}: ${value} instead of ${plain[key]}`;
      }),
    ),
  );
  return [...unmet, ...differing.filter((line) => !listed?.test(line))];
}

/** An address takes a moment to become usable, and an answer may be late on a busy machine. */
export async function expectSameViews(...args: Parameters<typeof differences>): Promise<void> {
  await expect.poll(() => differences(...args), { timeout: 60_000 }).toEqual([]);
}
