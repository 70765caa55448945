/** The connections of tenants to the site's ranges, which the finish of the upgrade closes. The nodes report them for its dry run. */
import * as z from "zod";
import { hostCidr, isIp, parseIp } from "../../base/addr/index.ts";
import { parseJson, shellWord, someOf } from "../../base/text/index.ts";

export const siteFlowsQuestion = { kind: "site-flows" } as const;

/** Destinations that one node reports. */
export const siteFlowsMax = 200;

const siteFlows = z.array(z.object({ network: z.string().max(255), to: z.string().refine(isIp) }));
export type SiteFlows = z.infer<typeof siteFlows>;

/** `networks` are those of tenants. `answers` has each node's JSON, or undefined for a node that has not answered. */
export function siteClosingSteps(
  networks: readonly string[],
  answers: ReadonlyMap<string, string | undefined>,
): string[] {
  const read = [...answers].map(([node, json]) => ({
    node,
    flows: siteFlows.safeParse(parseJson(json ?? "")).data,
  }));
  const seen = read.flatMap(({ flows = [] }) => flows);
  const silent = read.flatMap(({ node, flows }) => (flows ? [] : node));
  const inUse = networks.flatMap((network) => {
    const ranges = new Set(
      seen.flatMap((flow) => (flow.network === network ? hostCidr(parseIp(flow.to)) : [])),
    );
    if (ranges.size === 0) return [];
    return `In use in ${network}; to keep it, first run \`heddle network update ${shellWord(network)} --allow ${[...ranges].toSorted().map(shellWord).join(" ")}\`.`;
  });
  return [
    [
      `Close private addresses outside of the fabric to the networks of tenants: ${someOf(networks)}. On its gateway, the range of a route closes too.`,
      "DNS and admitted routes stay open. `heddle network update NAME --allow CIDR` keeps a range open; in a declaration, write `allow`.",
      ...(inUse.length > 0 ? inUse : ["No such connection is open, or has ended in the last two minutes."]),
      ...(silent.length > 0 ? [`These nodes did not report their connections: ${someOf(silent)}.`] : []),
    ].join("\n"),
  ];
}
