import { poolsPart, serverPart } from "../../daemon/server/index.ts";
import { lengthOf } from "../../ipam/index.ts";
import type { LeaseLengthsBackend } from "./routes.ts";

export const leaseLengthsPart = serverPart({
  name: "lease lengths",
  needs: { plan: poolsPart },
  open(_, { plan: { pools } }) {
    const backend: LeaseLengthsBackend = {
      async read() {
        const [times, leases] = await Promise.all([pools.reclaimTimes(), pools.currentNodeLeases()]);
        return {
          ordinary: timesOf(times.ordinary),
          ephemeral: timesOf(times.ephemeral),
          longerLeases: leases
            .filter((lease) => lease.reclaimAfterMs > times[lease.isEphemeral ? "ephemeral" : "ordinary"])
            .map(({ node, reclaimAfterMs }) => ({ node, ...timesOf(reclaimAfterMs) })),
        };
      },
      async write(changes) {
        await pools.setLeaseLengths(changes);
        return backend.read();
      },
    };
    return { operations: async () => (await import("./routes.ts")).leaseLengthOperations(backend) };
  },
});

function timesOf(reclaimAfterMs: number) {
  return { lengthMs: lengthOf(reclaimAfterMs), reclaimAfterMs };
}
