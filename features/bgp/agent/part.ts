/** The part that runs BIRD and adds the announced prefixes to the desired state. */
import { agentPart, connectionPart } from "../../../daemon/agent/index.ts";
import { NodeBgp } from "./node-bgp.ts";

export const bgpPart = agentPart({
  name: "bgp",
  needs: { connection: connectionPart },
  open({ options: { runDir }, kernel, clock, log, teardown }, { connection }) {
    const bgp = new NodeBgp({ kernel, clock, runDir, servers: connection.fabricServers, log });
    teardown.add("BGP", () => bgp.close());
    return {
      value: bgp,
      desired: (state, { view, isMember, isDraining }) => ({
        ...state,
        announced: bgp.follow({
          view,
          items: connection.fabric.items,
          self: state.self,
          isMember,
          ...(isDraining && { remaining: state.endpoints.flatMap(({ addresses }) => addresses) }),
        }),
      }),
      leased: (endMs) => bgp.setLeaseEnd(endMs),
      applied: ({ announced = [] }) =>
        bgp.serve(announced.flatMap(({ cidr, isServed }) => (isServed ? [cidr] : []))),
      status: () => bgp.components(),
    };
  },
  purge: ({ runDir }) => ({
    undo: async (isDryRun) => (await import("./purge-bgp.ts")).purgeBgp(runDir, isDryRun),
  }),
});
