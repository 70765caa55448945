/** The part that runs BIRD and adds the announced prefixes to the desired state. */
import type { AnnouncedPrefix } from "../../../overlay/index.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { NodeBgp } from "./node-bgp.ts";
import { purgeBgp } from "./purge-bgp.ts";

export const bgpPart = agentPart({
  name: "bgp",
  needs: { connection: connectionPart },
  open({ options: { runDir, servers }, kernel, clock, log, teardown }, { connection }) {
    const bgp = new NodeBgp({ kernel, clock, runDir, servers, log });
    teardown.add("BGP", () => bgp.close());
    let applied: readonly AnnouncedPrefix[] = [];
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
      applied: ({ announced = [] }) => {
        applied = announced;
      },
      status: () => bgp.components(applied.flatMap(({ cidr, isServed }) => (isServed ? [cidr] : []))),
    };
  },
  purge: ({ runDir }) => ({ undo: (isDryRun) => purgeBgp(runDir, isDryRun) }),
});
