/** Finds the settings of Swarm's services that cannot work in Heddle's networks. Pure. */
import type { Problem } from "../../../base/problems/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import {
  allServicesHave,
  isRouted,
  isTraefik,
  traefikLabel,
  urlSetting,
} from "../registrar/traefik-labels.ts";
import { type DeclaredService, publishedLabels } from "./declared-service.ts";
import type { SwarmService } from "./engine-swarm.ts";
import { swarmServiceLimits } from "./limits.ts";

const catalogProvider = /providers.consulcatalog/i;
const swarmProvider = /providers.(swarm|docker)/i;

/** Heddle's networks by their IDs in the Swarm. */
type OwnNetworks = ReadonlyMap<string, Pick<NetworkRecord, "name" | "labels">>;

/** @param listed the IDs of the Swarm's networks, among which Docker does not list `host` */
export function serviceProblems(
  services: readonly SwarmService[],
  own: OwnNetworks,
  listed: ReadonlySet<string>,
): Problem[] {
  const namesOf = (some: readonly SwarmService[]) => some.map(({ name }) => name).sort();
  const problems: Problem[] = [];
  const members = services.filter(({ networks }) => networks.some(({ id }) => own.has(id)));
  const inOverlays = services.filter(({ networks }) =>
    networks.every(({ id }) => listed.has(id) && !own.has(id)),
  );
  const tooLarge = services.filter((each) => !inOverlays.includes(each) && !publishedLabels(each));
  if (tooLarge.length > 0) {
    const facts = {
      kind: "swarmLabels",
      names: namesOf(tooLarge),
      max: swarmServiceLimits.labelBytesMax,
    } as const;
    problems.push({ code: "configuration-ignored", facts });
  }
  const routed = members.filter((each) => needsCatalog(each, own));
  const proxies = services.filter(({ image }) => isTraefik(image));
  const readers = proxies.filter((each) => readsCatalog(each, listed));
  const ofTenants = routed.filter(({ networks }) =>
    networks.some(({ id }) => tenantOfNetwork(own.get(id) ?? { name: "", labels: {} }) !== undefined),
  );
  const report = (
    kind: "swarm" | "token" | "overlay",
    some: readonly SwarmService[],
    culprits: readonly SwarmService[],
  ) => {
    if (some.length > 0 && culprits.length > 0)
      problems.push({
        code: "traefik-labels-unused",
        facts: { kind, names: namesOf(some), proxies: namesOf(culprits) },
      });
  };
  if (readers.length === 0) report("swarm", routed, proxies);
  else if (readers.every(lacksToken)) report("token", ofTenants, readers);
  if (proxies.every((each) => has(each, catalogProvider) && !has(each, swarmProvider)))
    report(
      "overlay",
      inOverlays.filter((each) => isRouted({ labels: { ...each.labels, ...each.containerLabels } })),
      readers,
    );
  return problems;
}

/** Only Docker knows a name that a stack has in an overlay alone, and it may prefer another stack's service in Heddle's network. */
export function nameProblems(declared: readonly DeclaredService[]): Problem[] {
  const names = declared.flatMap(({ name, stack, overlayNames }) => {
    if (overlayNames.length === 0) return [];
    const networks = declared.flatMap((each) => (each.name === name ? each.network : []));
    return overlayNames.flatMap((alias) => {
      const holders = declared.filter(
        (each) => networks.includes(each.network) && each.aliases.includes(alias),
      );
      return holders.length > 0 && holders.every((each) => each.stack !== stack) ? `${name} (${alias})` : [];
    });
  });
  return names.length > 0
    ? [{ code: "swarm-name-ambiguous", facts: { names: [...new Set(names)].sort() } }]
    : [];
}

/** Traefik's Swarm provider reads addresses from Swarm's API, which has only those that Swarm has assigned (traefik issue 2412). */
function needsCatalog(
  { labels: ofService, containerLabels, networks }: SwarmService,
  own: OwnNetworks,
): boolean {
  const service = { labels: { ...ofService, ...containerLabels } };
  if (!isRouted(service) || allServicesHave(service, urlSetting)) return false;
  const chosen = traefikLabel(service, "swarm.network") ?? traefikLabel(service, "docker.network");
  return (
    networks.every(({ id }) => own.has(id)) ||
    networks.some(({ id }) => chosen && own.get(id)?.name === chosen)
  );
}

const has = ({ settings }: SwarmService, pattern: RegExp) => settings.some((each) => pattern.test(each));

/** The catalog is on the host's loopback. A Traefik there that only a file configures is assumed to read it. */
function readsCatalog(proxy: SwarmService, listed: ReadonlySet<string>): boolean {
  if (has(proxy, /consulcatalog.endpoint.address=|^CONSUL_HTTP_ADDR=/i)) return true;
  const isOnHost = proxy.networks.some(({ id }) => !listed.has(id));
  return isOnHost && (has(proxy, catalogProvider) || !has(proxy, swarmProvider));
}

function lacksToken(proxy: SwarmService): boolean {
  return (
    has(proxy, catalogProvider) && !has(proxy, /consulcatalog.endpoint.token=.|^CONSUL_HTTP_TOKEN(_FILE)?=./i)
  );
}
