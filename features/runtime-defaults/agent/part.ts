/** The part that tells the dry run of an upgrade which containers and CNI lists of this node the finish will change. */
import { agentPart, cniPart, containerNamesPart, dataplanePart } from "../../../daemon/agent/index.ts";
import { enginePart } from "../../docker/engine-part.ts";
import { containersPart } from "../../docker/part.ts";
import { policyPart } from "../../policy/agent/part.ts";

export const runtimeDefaultsPart = agentPart({
  name: "defaults of runtimes",
  needs: {
    dataplane: dataplanePart,
    cni: cniPart,
    policies: policyPart,
    docker: containersPart,
    names: containerNamesPart,
    engine: enginePart,
  },
  open: (_context, needed) => ({
    answers: { "closing-runtimes": async () => (await import("./changes.ts")).answerChanges(needed) },
  }),
});
