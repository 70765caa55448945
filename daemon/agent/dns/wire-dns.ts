/** Connects an agent's DNS service: its views, filtered by the rights of its token, with flapping instances suppressed. */
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { ControlClient } from "../../../control/index.ts";
import { DampedCatalog, dampingDefaults, dnsLimitDefaults } from "../../../dns/index.ts";
import type { Log } from "../../process/log.ts";
import type { AgentOptions } from "../../process/options.ts";
import type { Teardown } from "../../process/teardown.ts";
import { knownServers } from "../connection/server-connection.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";
import type { NodeUnderlay } from "../node/underlay.ts";
import { ClientLocations } from "./client-locations.ts";
import { DnsService } from "./dns-service.ts";
import { GuardedCatalog, type RightsNow, whyAllHidden } from "./guarded-catalog.ts";
import type { ViewCatalog } from "./view-catalog.ts";

interface DnsParts {
  readonly node: string;
  readonly views: ViewCatalog;
  readonly rights: RightsNow;
  readonly client: ControlClient;
  readonly dataplane: Dataplane;
  readonly underlay: NodeUnderlay;
  readonly clock: Clock;
}

/** @throws DNS_LISTEN_FAILED, DNS_TLS_FAILED */
export function wireDns(
  options: AgentOptions,
  { node, views, rights, client, dataplane, underlay, clock }: DnsParts,
  teardown: Teardown,
): Promise<DnsService> {
  const { dns: listen, upstream, forwardZones, dnsTls, answers, datacenter, log } = options;
  const damping = { ...dampingDefaults, enabled: answers.flapDamping };
  const guarded = new GuardedCatalog(views, rights);
  const catalog = new DampedCatalog(guarded, clock, damping, dnsLimitDefaults.dampedServicesMax);
  teardown.add("flap damping", () => catalog.close());
  const locations = new ClientLocations(() => dataplane.view);
  const networksOf = (ip: Ip) => {
    const lease = dataplane.ipam.leaseAt(ip);
    return lease ? [lease.network] : [];
  };
  const pools = () => dataplane.view.pools;
  return DnsService.start(
    {
      catalog,
      whyAllHidden: watchHiddenNames(rights, log, teardown),
      heldNames: () => views.size,
      clock,
      datacenter,
      node,
      answers,
      servers: () => knownServers(client.state.address, options.servers, underlay.addresses[0]),
      listen,
      pools,
      networksOf,
      whereIs: (subnet) => locations.whereIs(subnet),
      log,
      forwardZones,
      ...(upstream && { upstream }),
      ...(dnsTls && { dnsTls }),
    },
    teardown,
  );
}

/** Logs when the agent's token starts to hide all services. Returns a function that gives the current reason. */
function watchHiddenNames(rights: RightsNow, log: Log, teardown: Teardown): () => string | undefined {
  let reason: string | undefined;
  const update = async () => {
    const previous = reason;
    reason = whyAllHidden(await rights.own);
    if (reason && reason !== previous) log.warn({}, `dns: no service has a name: ${reason}`);
  };
  // Unknown rights hide nothing: queries fail, and a change follows.
  const refresh = () => void update().catch(() => undefined);
  teardown.add("hidden names", rights.onChange(refresh));
  refresh();
  return () => reason;
}
