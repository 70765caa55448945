/** The part that creates the network of `--pod-pool`. */
import { problemRows } from "../../../api/index.ts";
import { describeFault } from "../../../base/errors/index.ts";
import { poolsPart, serverPart, storePart } from "../../../daemon/server/index.ts";

export const podNetworkPart = serverPart({
  name: "pod network",
  needs: { storage: storePart, plan: poolsPart },
  async open({ options: { podNetwork: desired }, log }, { storage: { store }, plan: { pools } }) {
    if (!desired) return {};
    const { ensurePodNetwork } = await import("./pod-network.ts");
    const fault = await ensurePodNetwork({ store, pools, desired, log });
    if (fault === undefined) return {};
    log.warn({}, describeFault(fault));
    return { status: () => problemRows("pod network", [{ code: "pod-network-refused", facts: fault }]) };
  },
});
