/** The part that tells the dry run of an upgrade which containers and CNI lists of this node the finish will change. */
import { agentPart, cniPart, dataplanePart } from "../../../daemon/agent/index.ts";

export const runtimeDefaultsPart = agentPart({
  name: "defaults of runtimes",
  needs: { dataplane: dataplanePart, cni: cniPart },
  open: (_context, needed) => ({
    answers: { "closing-runtimes": async () => (await import("./changes.ts")).answerChanges(needed) },
  }),
});
