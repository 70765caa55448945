/** The part for the Kubernetes clusters of `--kubernetes`. Its hook reviews joining nodes. Without the flag it loads nothing. */

import {
  issuerPart,
  poolsPart,
  registryPart,
  serverName,
  serverPart,
  settingsPart,
  storePart,
} from "../../../daemon/server/index.ts";
import { publicAddressesPart } from "../../addresses/server/part.ts";
import { openCluster } from "../cluster-access.ts";
import type { ServedCluster } from "./cluster.ts";

export const kubernetesPart = serverPart({
  name: "kubernetes",
  needs: {
    storage: storePart,
    catalog: registryPart,
    plan: poolsPart,
    authority: issuerPart,
    publicAddresses: publicAddressesPart,
    settings: settingsPart,
  },
  async open(
    context,
    { storage, catalog: { registry }, plan: { pools }, authority: { issuer }, publicAddresses, settings },
  ) {
    const { options, clock, log, teardown } = context;
    const shared = {
      store: storage.store,
      registry,
      pools,
      issuer,
      publicAddresses,
      hasAcl: settings.acl !== undefined,
      clock,
      log,
    };
    const clusters = new Map<string, ServedCluster>();
    for (const given of options.clusters ?? []) {
      const { ServedCluster } = await import("./cluster.ts");
      const { name: cluster, account, isDefaultLoadBalancer = true } = given;
      const client = await openCluster(given, context);
      clusters.set(
        cluster,
        new ServedCluster({ ...shared, cluster, client, account, isDefaultLoadBalancer }),
      );
    }
    return {
      clusters: new Map([...clusters].map(([name, { review }]) => [name, review])),
      // A server that cannot listen must not be elected.
      serve() {
        for (const [name, cluster] of clusters) {
          const start = () => cluster.start(serverName(), storage.shared);
          teardown.add(`duties of cluster ${name}`, storage.restartWhenShared(start).close);
        }
      },
      status: () => [...clusters.values()].map((cluster) => cluster.status()),
    };
  },
});
