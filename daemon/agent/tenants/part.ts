/** The part that keeps this node's registrations and attachments in line with the tenants. Without tenants it only compares a digest. */

import { detach } from "../../../base/defects/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { isInternal, tenantMeta } from "../../../registry/index.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { journalPart, underlayPart } from "../node/part.ts";
import { registrationsPart } from "../registrations/part.ts";
import { OrphanedContainers } from "./orphaned-containers.ts";
import type { PortHolds } from "./port-holds.ts";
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
    let opened: Promise<PortHolds> | undefined;
    const openHolds = async () => {
      const [{ PortHolds }, all] = await Promise.all([import("./port-holds.ts"), containers()]);
      return PortHolds.open({ journal, clock, tenancy, published: () => all.published() });
    };
    const holds = () =>
      (opened ??= openHolds().catch((error: unknown) => {
        // The next caller reads the journal again.
        opened = undefined;
        throw error;
      }));
    const followContainers = async () => {
      await (await containers()).follow();
      await holds()
        .then((each) => each.follow())
        .catch((error: unknown) => log.warn({ error }, "save the owners of published ports"));
    };
    const orphans = new OrphanedContainers(dataplane, tenancy());
    const cutOffOrphans = async () => {
      const [error] = fabric.confirmed ? await orphans.follow(tenancy()) : [];
      if (error) log.warn({ error }, "disconnect the containers of a tenant's removed network");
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
        return (await holds()).reservedPorts(claimant.network, ofServices);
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
