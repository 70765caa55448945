/** The part for `heddle node leave`. Its value takes the node out of the fabric. */
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { ownServerPart } from "../connection/rights-part.ts";
import { containerNamesPart } from "../containers/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import type { Departure } from "./departure.ts";

export const leavePart = agentPart({
  name: "leave",
  needs: {
    connection: connectionPart,
    dataplane: dataplanePart,
    names: containerNamesPart,
    server: ownServerPart,
  },
  open({ log }, { connection: { client, trust, servers }, dataplane, names, server }) {
    let departure: Departure | undefined;
    const serverAdvice = () => {
      if (!server) return undefined;
      return server.replication.member ? "run `heddle server leave` first" : "stop it with `heddle down`";
    };
    const leave = async (request: { readonly force: boolean }) => {
      const { Departure } = await import("./departure.ts");
      departure ??= new Departure({
        client,
        servers,
        trust,
        dataplane,
        names,
        log,
        serverAdvice,
      });
      return departure.leave(request);
    };
    return { value: leave };
  },
});
