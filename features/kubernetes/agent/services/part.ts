/** The part for Kubernetes Services: this node's instances in the catalog, and the LoadBalancers that it can serve. */
import type { ComponentStatus } from "../../../../api/index.ts";
import {
  agentPart,
  connectionPart,
  dataplanePart,
  journalPart,
  registrationsPart,
  rightsPart,
} from "../../../../daemon/agent/index.ts";
import type { Offers } from "../../../addresses/agent/public/offers.ts";
import { publicAddressesPart } from "../../../addresses/agent/public/part.ts";
import { kubernetesPart } from "../part.ts";
import { syncedRecords } from "./synced-records.ts";

export const kubernetesServicesPart = agentPart({
  name: "kubernetes services",
  needs: {
    cluster: kubernetesPart,
    connection: connectionPart,
    journal: journalPart,
    registrations: registrationsPart,
    dataplane: dataplanePart,
    addresses: publicAddressesPart,
    rights: rightsPart,
  },
  async open(
    { clock, log, teardown },
    { cluster, connection, journal, registrations: { state }, dataplane, addresses, rights },
  ) {
    if (!cluster) {
      // The node has left its cluster, so nothing would ever remove these.
      for (const { id } of syncedRecords(state)) await state.deregisterService(id);
      return { offers: () => new Map(), serve: () => addresses.offersChanged() };
    }
    const { followServices } = await import("./follow-services.ts");
    let components = (): readonly ComponentStatus[] => [];
    let offers: Offers = new Map();
    return {
      offers: () => offers,
      // By now the data plane has removed the containers that a reboot has ended.
      async serve() {
        components = await followServices(
          {
            cluster,
            state,
            dataplane,
            fabric: connection.fabric,
            journal,
            clock,
            log,
            rights: rights.own,
            addresses,
            onOffers(current) {
              offers = current;
              addresses.offersChanged();
            },
          },
          teardown,
        );
      },
      status: () => components(),
    };
  },
});
