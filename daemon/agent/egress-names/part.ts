/** The part for egress by DNS name. It loads its code at a container's first lookup of an outside name. */
import { type Ip, isLoopback } from "../../../base/addr/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { ignoreAnswer, type LookupGuard } from "../../../dns/index.ts";
import { agentPart } from "../agent-part.ts";
import { containerNamesPart } from "../containers/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { policyPart } from "../policy/part.ts";
import type { EgressNames } from "./egress-names.ts";
import type { RefusedQuery } from "./query-limit.ts";

export const egressNamesPart = agentPart({
  name: "egress names",
  needs: { dataplane: dataplanePart, names: containerNamesPart, policies: policyPart },
  open({ clock }, { dataplane, names, policies }) {
    const refusals = new Listeners<[RefusedQuery]>();
    let loaded: EgressNames | undefined;
    const load = async () => {
      const { EgressNames } = await import("./egress-names.ts");
      loaded ??= new EgressNames({
        clock,
        policies,
        names,
        view: () => dataplane.view,
        leasedAtMs: (ip) => dataplane.ipam.leaseAt(ip)?.allocatedAtMs,
        onRefused: (query) => refusals.notify(query),
      });
      return loaded;
    };
    const guard: LookupGuard = {
      begin: async (ip, name) => (isLoopback(ip) ? ignoreAnswer : (loaded ?? (await load())).begin(ip, name)),
      permits: async (ip, name) => isLoopback(ip) || (await load()).permits(ip, name),
    };
    return {
      value: {
        guard,
        /** Returns the outside names for which a container was given an address, the newest first. */
        namesOf: (container: Ip, destination: Ip) => loaded?.history.namesOf(container, destination) ?? [],
        /** Calls the listener for each query that a policy refuses, or would refuse. Returns a function that unsubscribes. */
        onRefusedQuery: (listener: (query: RefusedQuery) => void) => refusals.add(listener),
      },
      flows: {
        end(addresses) {
          for (const ip of addresses) loaded?.history.end(ip);
        },
        async clear(addresses) {
          for (const ip of addresses) loaded?.history.reuse(ip);
        },
      },
    };
  },
});
