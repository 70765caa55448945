/** The part that lets the options of Docker open a network to routed clients (overlay/nft/routed-clients.ts). */
import { agentPart } from "../../daemon/agent/index.ts";
import { dockerDriverPart } from "./part.ts";
import { routedOpenings, watchDirectRouting } from "./routed-openings.ts";

export const routedClientsPart = agentPart({
  name: "routed clients",
  needs: { driver: dockerDriverPart },
  open(_context, { driver: { records } }) {
    const allowsDirectRouting = watchDirectRouting();
    return {
      desired(state) {
        const openings = routedOpenings({
          networks: state.networks,
          dockerNetworks: records.networks.list(),
          endpoints: records.endpoints.list(),
          allowsDirectRouting,
        });
        return openings.length > 0 ? { ...state, routedOpenings: openings } : state;
      },
    };
  },
});
