/** The part that answers `heddle wait`, and settles the node for a diagnosis. It stands after all parts that change the kernel or answer DNS. */
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";

export const barrierPart = agentPart({
  name: "barrier",
  needs: { connection: connectionPart },
  open({ clock, log, parts }, { connection: { client } }) {
    let isServing = false;
    const node = { client, clock, log, parts: parts.hooks, isServing: () => isServing };
    return {
      serve() {
        isServing = true;
      },
      answers: { barrier: async (json) => (await import("./catch-up.ts")).answerBarrier(json, node) },
      localApi: {
        // Without a server, the node cannot tell what it lacks, and a wait would only delay the diagnosis.
        settle: async (waitMs) =>
          client.state.connected ? (await import("./catch-up.ts")).catchUpWithin(waitMs, node) : "a server",
      },
    };
  },
});
