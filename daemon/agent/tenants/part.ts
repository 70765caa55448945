/** The part that keeps this node's registrations and attachments in line with the tenants. Without tenants it only compares a digest. */

import { detach } from "../../../base/defects/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { isInternal, tenantMeta } from "../../../registry/index.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { journalPart, underlayPart } from "../node/part.ts";
import { registrationsPart } from "../registrations/part.ts";
import type { NodeContainers } from "./service-containers.ts";

export const tenantServicesPart = agentPart({
  name: "tenant-services",
  needs: {
    registrations: registrationsPart,
    connection: connectionPart,
    dataplane: dataplanePart,
    underlay: underlayPart,
    journal: journalPart,
  },
  open(
    { clock, log, teardown, parts },
    { registrations: { state, refused }, connection, dataplane, underlay, journal },
  ) {
    const { fabric } = connection;
    const tenancy = () => dataplane.view.tenancy;
    const changes = new Listeners();
    let digest = "";
    let following = Promise.resolve();
    let loaded: NodeContainers | undefined;
    const containers = async () => {
      if (loaded) return loaded;
      const { NodeContainers } = await import("./service-containers.ts");
      loaded ??= new NodeContainers({ state, dataplane, underlay, hooks: parts.hooks, clock, log });
      return loaded;
    };
    const openOwners = async () => {
      const [{ PortHolds }, { RuntimeNetworks }, all] = await Promise.all([
        import("./port-holds.ts"),
        import("./runtime-networks.ts"),
        containers(),
      ]);
      const network = (name: string) => dataplane.view.networks.get(name);
      return {
        ports: await PortHolds.open({ journal, clock, tenancy, published: () => all.published() }),
        networks: await RuntimeNetworks.open({ journal, tenancy, network }),
      };
    };
    let opened: ReturnType<typeof openOwners> | undefined;
    const owners = () =>
      (opened ??= openOwners().catch((error: unknown) => {
        // The next caller reads the journal again.
        opened = undefined;
        throw error;
      }));
    const requests = () => dataplane.endpoints.list().map(({ request }) => request);
    const followContainers = async () => {
      await (await containers()).follow();
      await owners()
        .then(({ ports, networks }) => Promise.all([ports.follow(), networks.follow(requests())]))
        .catch((error: unknown) => log.warn({ error }, "save the owners of ports and networks"));
    };
    /** The tenancy up to which all containers are in their tenants' networks. */
    let settled = tenancy();
    /** The packet filter knows a tenant by the pools of its networks, so a container must not outlast a network that was removed by force. */
    const cutOffOrphans = async () => {
      const before = settled;
      const now = tenancy();
      if (now === before || !fabric.confirmed) return;
      const { leases = [] } = before.isEmpty ? {} : dataplane.ipam.remains();
      const orphans = leases.flatMap(({ network, ip }) =>
        before.ofNetwork(network) === undefined ? [] : ip,
      );
      const [error] = orphans.length > 0 ? await dataplane.endpoints.detachVoid(orphans) : [];
      if (error) log.warn({ error }, "disconnect the containers of a tenant's removed network");
      else if (settled === before) settled = now;
    };
    const inBackground = (action: string, work: Promise<void>) => {
      detach(action, work);
      following = Promise.allSettled([following, work]).then(() => undefined);
    };
    const follow = () => {
      inBackground("follow the networks of tenants", cutOffOrphans());
      const now = `${fabric.confirmed} ${[...dataplane.view.networks.keys()]} ${tenancy().digest()}`;
      if (now === digest) return;
      digest = now;
      changes.notify();
      // A quota may have been raised.
      if (refused().size > 0) connection.recordsChanged();
      // A cached view may be older than a tenant.
      if (!fabric.confirmed || !state.services().some(({ meta }) => tenantMeta.record in meta)) return;
      following = following
        .then(async () => (await import("./follow-tenants.ts")).followTenants(state, tenancy, log))
        .catch((error: unknown) => {
          digest = "";
          log.error({ error }, "apply a change of tenants to the registrations");
        });
    };
    state.shareAmong(() =>
      tenancy().tenants.size === 0
        ? undefined
        : (service) =>
            isInternal(service) ? tenancy().ofAddress(service.address) : tenancy().ofName(service.name),
    );
    teardown.add("registrations of tenants", () => following);
    teardown.add("changes of tenants", fabric.onChange(follow));
    return {
      /** `onChange` reports changes of the tenants, their quotas and pools, and the set of networks. */
      value: { onChange: (listener: () => void) => changes.add(listener), containers },
      async reservedPorts(claimant) {
        if (tenancy().isEmpty) return undefined;
        const ofServices = (await containers()).reservedPorts(claimant);
        return (await owners()).ports.reservedPorts(claimant.network, ofServices);
      },
      async admit(spec) {
        const request = tenancy().isEmpty ? undefined : dataplane.endpoints.get(spec)?.request;
        if (request) (await owners()).networks.assertSameOwner(request);
      },
      applied() {
        inBackground("follow the networks of tenants", cutOffOrphans());
        if (!tenancy().isEmpty) inBackground("follow the containers of tenants", followContainers());
      },
      start: () =>
        detach(
          "follow the tenants' services",
          fabric.whenConfirmed().then(follow, () => undefined),
        ),
      status: () => loaded?.components() ?? [],
      tenantProblems: () => loaded?.problems() ?? [],
    };
  },
});
