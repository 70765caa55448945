/** The part that asks the agents of all servers. */

import { detach } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { controlServerLimits } from "../../../control/index.ts";
import { AgentQuestions } from "../addresses/agent-questions.ts";
import { serverPart } from "../server-part.ts";
import { registryPart, storePart } from "./state.ts";

export const questionsPart = serverPart({
  name: "questions",
  needs: { storage: storePart, catalog: registryPart },
  open({ clock, parts, teardown }, { storage, catalog: { registry } }) {
    const sessions = () => parts.hooks.find((hooks) => hooks.askNode);
    const questions = new AgentQuestions({
      get store() {
        return storage.sharedStore;
      },
      clock,
      askHere: (node, json) =>
        sessions()?.askNode?.(node, json) ??
        Promise.reject(
          new FabricError("CONTROL_CLOSED", `ask node "${node}": the server is starting; try again`),
        ),
      isLive: (node) => registry.isLive(node),
      onEmptyBlocksWanted: (request) =>
        detach("pass questions on to nodes", sessions()?.askForEmptyBlocks?.(request)),
    });
    teardown.add("questions", () => questions.close());
    storage.onShared(() => detach("pass questions on to nodes", questions.serve()));
    return {
      value: questions,
      start: () => detach("pass questions on to nodes", questions.serve()),
      async askForEmptyBlocks(request) {
        if (registry.servers().length <= 1) return;
        await questions.wantEmptyBlocks(request);
        await clock.sleep(controlServerLimits.emptyBlocksWaitMs);
      },
    };
  },
});
