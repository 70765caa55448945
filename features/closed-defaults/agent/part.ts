/** The part that reports the flows which the finish of the upgrade would close. */
import { agentPart, dataplanePart } from "../../../daemon/agent/index.ts";
import type { NodeDesired } from "../../../overlay/index.ts";

export const closedDefaultsPart = agentPart({
  name: "closed defaults",
  needs: { dataplane: dataplanePart },
  open({ kernel }, { dataplane }) {
    let serviceRanges: NodeDesired["serviceRanges"];
    return {
      applied(state) {
        ({ serviceRanges } = state);
      },
      answers: {
        async "closing-flows"() {
          const { seenFlows } = await import("./seen-flows.ts");
          return JSON.stringify(await seenFlows(kernel, dataplane, serviceRanges ?? []));
        },
      },
    };
  },
});
