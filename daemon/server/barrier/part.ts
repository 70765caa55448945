/** The part behind `heddle wait`. Its code is loaded when this server or another one first gets such a request. */
import type { BarrierBackend } from "../../../api/index.ts";
import { askedPrefix } from "../addresses/agent-questions.ts";
import { questionsPart } from "../parts/questions.ts";
import { registryPart, storePart } from "../parts/state.ts";
import { serverPart } from "../server-part.ts";
import type { Barrier } from "./barrier.ts";

export const barrierPart = serverPart({
  name: "barrier",
  needs: { storage: storePart, catalog: registryPart, questions: questionsPart },
  open({ clock, log, parts, teardown }, { storage, catalog: { registry }, questions }) {
    const ending = new AbortController();
    teardown.add("barrier", () => ending.abort());
    let opened: Promise<Barrier> | undefined;
    const load = () =>
      (opened ??= import("./barrier.ts").then(
        (module) =>
          new module.Barrier({
            get store() {
              return storage.sharedStore;
            },
            registry,
            clock,
            log,
            parts: parts.hooks,
            ending: ending.signal,
          }),
      ));
    questions.onAsked((key, item) => {
      if (!key.startsWith(`${askedPrefix}barrier-`)) return;
      load()
        .then((barrier) => barrier.asked(key, item))
        .catch((error: unknown) => log.warn({ error }, "take part in `heddle wait`"));
    });
    const backend: BarrierBackend = { wait: async (request) => (await load()).wait(request) };
    const settle = async (waitMs: number) => (await load()).settle(waitMs);
    return { backends: { barrier: backend }, localApi: { settle } };
  },
});
