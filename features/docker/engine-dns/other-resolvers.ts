/** Finds the containers of fabric networks that do not ask Heddle for names. Pure. */

import type { Problem } from "../../../base/problems/index.ts";
import { someOf } from "../../../base/text/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import type { ContainerFacts } from "../registrar/facts.ts";
import type { EngineResolver } from "./engine-process.ts";

export interface OtherResolvers {
  /** Containers without a setting of their own, which miss the names of other hosts. */
  readonly finding?: Problem;
  /** Containers that chose another resolver, or whose network is on this host only. */
  readonly note?: string;
}

export function hasOwnDns({ dns = [] }: Pick<ContainerFacts, "dns">): boolean {
  return dns.length > 0 && dns[0] !== gateway4;
}

/** @param resolver of the engine; undefined if it is unknown */
export function otherResolvers(
  containers: readonly Pick<ContainerFacts, "name" | "dns" | "attachments">[],
  resolver: EngineResolver | undefined,
  spansHosts: (network: string) => boolean,
): OtherResolvers {
  const engine = resolver === "heddle" ? undefined : resolver;
  const others = containers.filter(
    ({ dns = [], attachments }) => attachments.length > 0 && (dns.length > 0 ? dns[0] !== gateway4 : engine),
  );
  const missing = others.filter(
    ({ dns = [], attachments }) => dns.length === 0 && attachments.some(({ network }) => spansHosts(network)),
  );
  const rest = others.filter((each) => !missing.includes(each));
  const named = (some: typeof others) => some.map(({ name }) => name).sort();
  const facts = engine && missing.length > 0 && { engine, names: named(missing), dns: gateway4 };
  return {
    ...(facts && { finding: { code: "docker-other-resolver", facts } }),
    ...(rest.length > 0 && { note: `with another resolver than Heddle: ${someOf(named(rest))}` }),
  };
}

/** Finds the containers that have only such networks, and Heddle as their name server. `lans` has their names by id. */
export function cutOffFromDns(
  containers: readonly Pick<ContainerFacts, "name" | "dns" | "networkIds">[],
  lans: ReadonlyMap<string, string>,
): OtherResolvers["finding"] {
  const names = containers.flatMap(({ name, dns, networkIds = [] }) =>
    !dns && networkIds[0] && networkIds.every((id) => lans.has(id))
      ? `${name} in ${lans.get(networkIds[0])}`
      : [],
  );
  return names.length > 0 ? { code: "docker-dns-unreachable", facts: { names: names.sort() } } : undefined;
}
