/** The part that answers `heddle wait`. It stands after all parts that change the kernel or answer DNS. */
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
    };
  },
});
