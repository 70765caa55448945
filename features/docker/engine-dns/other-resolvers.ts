/** Finds the containers of fabric networks that do not ask Heddle for names. Pure. */
import { someOf } from "../../../base/text/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import type { ContainerFacts } from "../registrar/facts.ts";
import type { EngineResolver } from "./engine-process.ts";

export interface OtherResolvers {
  /** Containers without a setting of their own, which miss the names of other hosts. */
  readonly finding?: { readonly summary: string; readonly fix: string };
  /** Containers that chose another resolver, or whose network is on this host only. */
  readonly note?: string;
}

const restart = "restart Docker, which restarts its containers";
const fixes = {
  other: `run \`heddle docker install --dns\` and ${restart}; or start them with \`--dns ${gateway4}\``,
  flag: `make \`--dns ${gateway4}\` the first such flag of dockerd, and ${restart}`,
  pending: `${restart}, so that it reads its new DNS setting`,
} as const;

export function hasOwnDns({ dns = [] }: Pick<ContainerFacts, "dns">): boolean {
  return dns.length > 0 && dns[0] !== gateway4;
}

/** @param resolver of the engine; undefined if it is unknown */
export function otherResolvers(
  containers: readonly Pick<ContainerFacts, "name" | "dns" | "attachments">[],
  resolver: EngineResolver | undefined,
  spansHosts: (network: string) => boolean,
): OtherResolvers {
  const fix = resolver === undefined || resolver === "heddle" ? undefined : fixes[resolver];
  const others = containers.filter(
    ({ dns = [], attachments }) => attachments.length > 0 && (dns.length > 0 ? dns[0] !== gateway4 : fix),
  );
  const missing = others.filter(
    ({ dns = [], attachments }) => dns.length === 0 && attachments.some(({ network }) => spansHosts(network)),
  );
  const rest = others.filter((each) => !missing.includes(each));
  const named = (some: typeof others) => someOf(some.map(({ name }) => name).sort());
  // The setting that a running engine had before is not known.
  const cause =
    resolver === "pending"
      ? "Docker has not restarted since its DNS was set, so containers may not"
      : "containers use another resolver than Heddle, and cannot";
  const summary = `${cause} look up those of other hosts (${named(missing)})`;
  return {
    ...(fix && missing.length > 0 && { finding: { summary, fix } }),
    ...(rest.length > 0 && { note: `with another resolver than Heddle: ${named(rest)}` }),
  };
}

/** The cure for containers of macvlan and ipvlan networks, which cannot reach Heddle on their own host. */
export const lanFix = "start them with `--dns` and the name server of their LAN (`dns:` in Compose)";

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
  if (names.length === 0) return undefined;
  const summary = `containers of macvlan or ipvlan networks cannot reach Heddle, the engine's name server (${someOf(names.sort())})`;
  return { summary, fix: lanFix };
}
