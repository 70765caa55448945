/** The part that reports the flows which the finish of the upgrade would close. */
import { agentPart, dataplanePart } from "../../../daemon/agent/index.ts";
import type { NodeDesired } from "../../../overlay/index.ts";

export const closedDefaultsPart = agentPart({
  name: "closed defaults",
  needs: { dataplane: dataplanePart },
  open({ kernel }, { dataplane }) {
    const first = Promise.withResolvers<NodeDesired>();
    let applied: NodeDesired | undefined;
    return {
      applied(state) {
        applied = state;
        first.resolve(state);
      },
      answers: {
        async "closing-flows"() {
          const { seenFlows } = await import("./seen-flows.ts");
          return JSON.stringify(await seenFlows(kernel, dataplane, applied ?? (await first.promise)));
        },
      },
    };
  },
});
