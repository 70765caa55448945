/** The part that asks the agents of all servers. */
import { FabricError } from "../../../base/errors/index.ts";
import { storePart } from "../parts/state.ts";
import { serverPart } from "../server-part.ts";
import { AgentQuestions } from "./agent-questions.ts";

export const questionsPart = serverPart({
  name: "questions",
  needs: { storage: storePart },
  open({ clock, parts, teardown }, { storage: { store, shared } }) {
    const askHere = async (node: string, json: string) => {
      for (const { askNode } of parts.hooks) if (askNode) return askNode(node, json);
      throw new FabricError("CONTROL_CLOSED", `ask node "${node}": the server is starting; try again`);
    };
    const questions = new AgentQuestions({ store: shared ? store : undefined, clock, askHere });
    teardown.add("questions", () => questions.close());
    return { value: questions, start: () => void questions.serve() };
  },
});
