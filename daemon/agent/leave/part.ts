/** The part for `heddle node leave`. Its value takes the node out of the fabric, as the stop of an ephemeral node does. */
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
  open(
    { log, clock, teardown },
    { connection: { client, trust, servers, identityDirectory }, dataplane, names, server },
  ) {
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
        identityDirectory,
        dataplane,
        names,
        log,
        serverAdvice,
      });
      return departure.leave(request);
    };
    let isServing = false;
    teardown.add("leave", async () => {
      if (!isServing || !trust?.isEphemeral || departure?.hasLeft) return;
      const { jobsOfSystemd, leaveAtStop } = await import("./at-stop.ts");
      await leaveAtStop({ leave, jobs: jobsOfSystemd, clock, log });
    });
    return {
      value: leave,
      serve: () => {
        isServing = true;
      },
    };
  },
});
