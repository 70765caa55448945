/** The part for the Kubernetes clusters of `--kubernetes`. Without that flag it loads nothing. */
import type { Store, Work } from "../../../store/index.ts";
import { clusterRow, openCluster } from "../../process/kubernetes.ts";
import { issuerPart } from "../parts/backends.ts";
import { poolsPart, registryPart } from "../parts/state.ts";
import { serverPart } from "../server-part.ts";
import type { Duty } from "./duty.ts";

export const kubernetesPart = serverPart({
  name: "kubernetes",
  needs: { catalog: registryPart, plan: poolsPart, authority: issuerPart },
  async open(context, { catalog: { registry }, plan: { pools }, authority: { issuer } }) {
    const { options, clock, log } = context;
    if (!options.clusters?.length) return {};
    const { clusterDuties } = await import("./duties.ts");
    const clusters = await Promise.all(
      options.clusters.map(async (cluster) => ({
        account: cluster.account,
        client: await openCluster(cluster, context),
        duties: [] as Duty[],
      })),
    );
    const whileElected = (store: Store): Work => {
      const shared = { store, registry, pools, issuer, clock, log };
      for (const { client, account, duties } of clusters)
        duties.push(
          ...clusterDuties.map((start) => start({ ...shared, cluster: client.name, client, account })),
        );
      return {
        async close() {
          await Promise.all(
            clusters.flatMap(({ duties }) => duties.splice(0)).map(async (duty) => duty.close()),
          );
        },
      };
    };
    return {
      whileElected,
      status: () =>
        clusters.map(({ client, duties }) =>
          clusterRow(
            `kubernetes ${client.name}`,
            client,
            duties.flatMap((duty) => duty.problems?.() ?? []),
          ),
        ),
    };
  },
});
