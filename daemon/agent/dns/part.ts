/** The parts for names: the agent's views of the catalog, and the DNS listeners that answer from them. */
import { fabricDomains, type Ip } from "../../../base/addr/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { socketKeeper } from "../../../base/files/index.ts";
import { DampedCatalog, dampingDefaults, dnsLimitDefaults, loadNamingSchemes } from "../../../dns/index.ts";
import { containerNetworks, isDockerOwner } from "../../../plugins/index.ts";
import { containerServiceName, isInternal } from "../../../registry/index.ts";
import { linksComponents } from "../../process/federation-component.ts";
import { lostNamesShare } from "../../process/status/shares.ts";
import { type AgentContext, agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import type { RightsNow } from "../connection/rights-now.ts";
import { rightsPart } from "../connection/rights-part.ts";
import { hostsOfServers } from "../connection/server-connection.ts";
import { containerNamesPart, dottedNamesPart } from "../containers/part.ts";
import type { ServiceRoutes } from "../containers/service-routes.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { nodePart, underlayPart } from "../node/part.ts";
import { ownRecordsPart } from "../own-records/part.ts";
import { registrationsPart } from "../registrations/part.ts";
import { AddressUses } from "./address-uses.ts";
import { ClientLocations } from "./client-locations.ts";
import { DnsService } from "./dns-service.ts";
import { FabricContainers } from "./fabric-containers.ts";
import { followNetworks } from "./fabric-networks.ts";
import { GuardedCatalog, whyAllHidden } from "./guarded-catalog.ts";
import type { HeldNames } from "./held-names.ts";
import { LostNames } from "./lost-names.ts";
import { ViewCatalog } from "./view-catalog.ts";

export const catalogPart = agentPart({
  name: "catalog",
  needs: { connection: connectionPart, registrations: registrationsPart, own: ownRecordsPart },
  open(context, { connection: { client, cache }, registrations, own }) {
    const { options, startServer, clock, log, teardown, parts } = context;
    const [unreachable] = parts.earlier("unreachable");
    const lookups = new LostNames(clock);
    let logged = new Set<string>();
    let isStarting = true;
    const catalog = new ViewCatalog(client, clock, options.datacenter, {
      isFederated: true,
      unreachable,
      lookups,
      own,
      isStarting: () => isStarting,
    });
    teardown.add("catalog", () => catalog.close());
    return {
      value: catalog,
      start() {
        isStarting = false;
      },
      serve: async () => catalog.warm(await cache.list()),
      report() {
        // Docker answers for the containers of its own host, so the first question comes after their end.
        for (const each of registrations.state.services())
          if (!isInternal(each) || each.address !== "") lookups.exists(each.name.toLowerCase());
        const lost = lookups.list();
        for (const { name, network } of lost)
          if (!logged.has(name))
            log.warn(
              { service: name, network },
              "dns: clients ask for a name that has lost its last instance",
            );
        logged = new Set(lost.map(({ name }) => name));
        return lost.length > 0 ? { [lostNamesShare]: lost } : {};
      },
      // A server in the same process reports the links itself.
      status: () => (startServer ? [] : linksComponents(catalog.links())),
    };
  },
});

/** Answers from the catalog, filtered by the rights of the agent's token, with flapping instances suppressed. */
export const dnsPart = agentPart({
  name: "dns",
  needs: {
    node: nodePart,
    underlay: underlayPart,
    connection: connectionPart,
    dataplane: dataplanePart,
    containers: containerNamesPart,
    dotted: dottedNamesPart,
    own: ownRecordsPart,
    views: catalogPart,
    rights: rightsPart,
  },
  async open(context, { node, underlay, connection, dataplane, containers, dotted, own, views, rights }) {
    const { options, clock, log, teardown, parts } = context;
    const [guard] = parts.earlier("lookupGuard");
    const [guests] = parts.earlier("guests");
    const [balanced] = parts.earlier("balancedAddresses");
    let routes: Promise<ServiceRoutes> | undefined;
    const networksAt = containerNetworks(dataplane.endpoints);
    const networksOf = (ip: Ip) => {
      const lease = dataplane.ipam.leaseAt(ip);
      return lease ? (networksAt(ip) ?? [lease.network]) : [];
    };
    const { dns: listen, upstream, forwardZones, dnsTls, answers, datacenter } = options;
    const damping = { ...dampingDefaults, enabled: answers.flapDamping };
    const guarded = new GuardedCatalog(views, rights.own);
    const networks = followNetworks(connection.fabric, () => dataplane.view);
    teardown.add("networks for DNS", networks.close);
    const catalog = new DampedCatalog(
      guarded,
      clock,
      damping,
      dnsLimitDefaults.dampedServicesMax,
      networks.reach,
    );
    teardown.add("flap damping", () => catalog.close());
    const locations = new ClientLocations(() => dataplane.view);
    let held: HeldNames | undefined;
    const openHeld = async () => {
      const { HeldNames } = await import("./held-names.ts");
      held ??= new HeldNames(connection.client, clock, views, networks);
      return held;
    };
    const whyHidden = watchHiddenNames(rights.own, context);
    const uses = new AddressUses(connection.ask, clock);
    const dns = await DnsService.start(
      {
        limits: context.options.limits?.dns,
        catalog,
        whyAllHidden: () => (parts.hooks.some((hooks) => hooks.awaitsRights?.()) ? undefined : whyHidden()),
        nameCount: () => views.size,
        clock,
        kernel: context.kernel,
        datacenter,
        domains: fabricDomains(options.dnsDomains),
        node: node.name,
        zone: options.zone,
        answers,
        namingSchemes: await loadNamingSchemes(answers.namingSchemes, () =>
          hostsOfServers(connection.client.state.address, connection.fabricServers(), underlay.addresses[0]),
        ),
        listen,
        further: options.furtherDns ?? [],
        pools: () => dataplane.view.pools,
        guard,
        guests,
        isOfDocker(ip) {
          const lease = dataplane.ipam.leaseAt(ip);
          return lease !== undefined && isDockerOwner(lease.owner);
        },
        networks: {
          ...networks,
          isHeld: (tenant, name) =>
            held?.has(tenant, name) ?? openHeld().then((names) => names.has(tenant, name)),
          noteUsed: async (tenant, name) => (held ?? (await openHeld())).noteUsed(tenant, name),
        },
        neighbours: {
          networksOf,
          dockerClientAt: (ip) => containers.whenInspected(ip),
          searchDomainsOf: (ip) => containers.searchDomainsAt(ip),
          onHidden: (ip, name) => containers.noteHidden(ip, name),
          hasDottedName: (network, name) =>
            Boolean(own.instances(containerServiceName(name, network))?.length) || dotted.has(network, name),
        },
        containers: new FabricContainers({
          node: node.name,
          clock,
          views,
          hostOf: (ip) => locations.hostOf(ip),
          useOf: async (holder, ip) => (holder === node.name ? containers.useOf(ip) : uses.of(holder, ip)),
          balanced,
          async leadTo(addresses, network, client) {
            routes ??= import("../containers/service-routes.ts").then(
              ({ ServiceRoutes }) => new ServiceRoutes(context.kernel, dataplane, containers),
            );
            return (await routes).leadTo(addresses, network, client);
          },
        }),
        isConfined: (ip) => {
          const joined = networksOf(ip);
          const isInternal = (network: string) => dataplane.view.networks.get(network)?.policy === "internal";
          return joined.length > 0 && joined.every(isInternal) && !containers.inspectedAt(ip)?.hasGateway;
        },
        whereIs: (subnet) => locations.whereIs(subnet),
        log,
        forwardZones,
        ...(upstream && { upstream }),
        ...(dnsTls && { dnsTls }),
      },
      teardown,
    );
    // Queries wait in a kept socket, and the kernel still has the state that the other parts are about to check.
    if (socketKeeper()) await dns.serveContainers();
    return {
      value: dns,
      serve: () => dns.serveContainers(),
      status: () => dns.components(),
      metrics: () => dns.metrics(),
    };
  },
});

/** Logs when the agent's token starts to hide all services. Returns a function that gives the current reason. */
function watchHiddenNames(rights: RightsNow, { log, teardown }: AgentContext): () => string | undefined {
  let reason: string | undefined;
  const update = async () => {
    const previous = reason;
    reason = whyAllHidden(await rights.own);
    if (reason && reason !== previous) log.warn({}, `DNS returns no service: ${reason}`);
  };
  // Unknown rights hide nothing: queries fail, and a change follows.
  const refresh = () =>
    detach(
      "update the DNS settings",
      update().catch(() => undefined),
    );
  teardown.add("hidden names", rights.onChange(refresh));
  refresh();
  return () => reason;
}
