/**
 * The part for egress by DNS name. It loads its code at a container's first lookup of an outside name, or when a policy or the
 * previous process gives it something to restore or report.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Ip, isLoopback } from "../../../base/addr/index.ts";
import { every } from "../../../base/clock/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { ignoreAnswer, type LookupGuard } from "../../../dns/index.ts";
import { usesDomainNames } from "../../../policy/index.ts";
import { agentPart } from "../agent-part.ts";
import { containerNamesPart } from "../containers/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { policyPart } from "../policy/part.ts";
import type { EgressNames } from "./egress-names.ts";
import type { AppliedRanges } from "./inside-addresses.ts";
import { egressNameLimits } from "./limits.ts";
import type { RefusedQuery } from "./query-limit.ts";

const fileIn = (runDir: string) => join(runDir, "egress-names");

export const egressNamesPart = agentPart({
  name: "egress names",
  needs: { dataplane: dataplanePart, names: containerNamesPart, policies: policyPart },
  async open({ options, clock, teardown }, { dataplane, names, policies }) {
    const refusals = new Listeners<[RefusedQuery]>();
    const file = fileIn(options.runDir);
    let ranges: AppliedRanges = {};
    let loaded: EgressNames | undefined;
    const load = async () => {
      const { EgressNames } = await import("./egress-names.ts");
      loaded ??= new EgressNames({
        clock,
        policies,
        names,
        file,
        forwardZones: options.forwardZones.map(({ zone }) => zone),
        view: () => dataplane.view,
        ranges: () => ranges,
        leasedAtMs: (ip) => dataplane.ipam.leaseAt(ip)?.allocatedAtMs,
        onRefused: (query) => refusals.notify(query),
      });
      return loaded;
    };
    // The first pass of the packet filter would delete the addresses that it does not find here.
    if (existsSync(file)) await load();
    policies.followNames({
      of: (source) => loaded?.admitted.of(source) ?? [],
      namesOf: (source, destination) => loaded?.admitted.namesOf(source, destination) ?? [],
    });
    const sweeps = every(egressNameLimits.expirySweepMs, clock, () => loaded?.sweep());
    teardown.add("egress names", () => sweeps.cancel());
    const guard: LookupGuard = {
      async begin(ip, name) {
        if (isLoopback(ip)) return ignoreAnswer;
        if (!loaded)
          await load().catch((error: unknown) => {
            // An upgrade may have removed the code. Without such a policy, only the history is lost.
            if (policies.all.some(usesDomainNames)) throw error;
          });
        return loaded ? loaded.begin(ip, name) : ignoreAnswer;
      },
      judge: async (ip, name) => (isLoopback(ip) ? "allowed" : (await load()).judge(ip, name)),
    };
    return {
      value: {
        guard,
        /** Returns the outside names for which a container was given an address, the newest first. */
        namesOf: (container: Ip, destination: Ip) => loaded?.history.namesOf(container, destination) ?? [],
        /** Calls the listener for each query that a policy refuses, or would refuse. Returns a function that unsubscribes. */
        onRefusedQuery: (listener: (query: RefusedQuery) => void) => refusals.add(listener),
      },
      applied(state) {
        ranges = state;
      },
      flows: {
        end: (addresses) => void loaded?.end(addresses),
        clear: async (addresses) => loaded?.reuse(addresses),
      },
      status: async () => (policies.all.some(usesDomainNames) ? (await load()).components() : []),
      metrics: async () => (await load()).metrics(),
    };
  },
  purge: ({ runDir }) => ({ files: [fileIn(runDir), `${fileIn(runDir)}.next`] }),
});
