/** The server's part behind `heddle encryption`. The agents apply the setting in features/wireguard. */
import { Runner } from "../../base/clock/index.ts";
import {
  levelPart,
  nodeReportsPart,
  questionsPart,
  registryPart,
  serverPart,
  storePart,
} from "../../daemon/server/index.ts";
import { readEncryption, writeEncryption } from "../../registry/index.ts";
import type { EncryptionBackend } from "./routes.ts";

export const encryptionPart = serverPart({
  name: "encryption",
  needs: {
    storage: storePart,
    catalog: registryPart,
    level: levelPart,
    reports: nodeReportsPart,
    questions: questionsPart,
  },
  open(
    { clock, log, teardown },
    { storage: { store }, catalog: { registry, writer }, level, reports, questions },
  ) {
    const guard = async () => {
      if (registry.acl.isRaised) await (await import("./guard.ts")).keepGuard(store, registry);
    };
    const action = "record that a tenant has a machine";
    const runner = new Runner({
      action,
      clock,
      pass: guard,
      retryMs: 5000,
      onFailure: (error) => log.warn({ error }, action),
    });
    const unsubscribe = registry.onChange(({ topics }) => {
      if ((topics.has("nodes") || topics.has("acl")) && !registry.tenancy.isEmpty) runner.request();
    });
    teardown.add("guard of encryption", () => {
      unsubscribe();
      return runner.close();
    });
    const backend: EncryptionBackend = {
      read: async () => ({ setting: (await readEncryption(store)).setting, earlierNodes: [] }),
      async write(desired) {
        // A repeated `on` must not end the guard.
        if ((await readEncryption(store)).setting !== desired)
          await store.txn({ success: [writeEncryption(desired)] });
        await guard();
        return backend.read();
      },
    };
    const closing = async () => {
      const { setting, isStrict } = await readEncryption(store);
      if (isStrict || setting === "off") return undefined;
      const steps = await import("./closing-steps.ts");
      return { ...steps, facts: steps.closingFacts(setting, registry, reports) };
    };
    return {
      migrations: [
        {
          plan: () => closing().then((found) => found?.closingSteps(found.facts) ?? []),
          obstacle: () => closing().then((found) => found?.missingWireguard(found.facts, questions)),
          // The raised level alone applies it.
          apply: async () => undefined,
        },
        {
          async plan() {
            const hasRelay = registry.nodes().some(({ fabric }) => fabric?.wireguard?.isRelay);
            if (level.isRaised || !hasRelay || (await writer.relayList())) return [];
            return [
              "Let only servers become relays. The current relays stay; `heddle node relays --only` names others.",
            ];
          },
          apply: async () => undefined,
        },
      ],
      operations: async () => (await import("./routes.ts")).encryptionOperations(backend),
    };
  },
});
