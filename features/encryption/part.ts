/** The server's part behind `heddle encryption`. The agents apply the setting in features/wireguard. */
import {
  levelPart,
  nodeReportsPart,
  registryPart,
  serverPart,
  storePart,
} from "../../daemon/server/index.ts";
import { readEncryption, writeEncryption } from "../../registry/index.ts";
import type { EncryptionBackend } from "./routes.ts";

export const encryptionPart = serverPart({
  name: "encryption",
  needs: { storage: storePart, catalog: registryPart, level: levelPart, reports: nodeReportsPart },
  open(_context, { storage: { store }, catalog: { registry, writer }, level, reports }) {
    const backend: EncryptionBackend = {
      read: async () => ({ setting: (await readEncryption(store)).setting, earlierNodes: [] }),
      async write(desired) {
        await store.txn({ success: [writeEncryption(desired)] });
        return backend.read();
      },
    };
    return {
      migrations: [
        {
          async plan() {
            const { setting, isStrict } = await readEncryption(store);
            if (isStrict) return [];
            const { closingSteps, plainPathsShare: share } = await import("./closing-steps.ts");
            const plainOf = (node: string) => reports.share(node, share.name, share.shape)?.value.nodes ?? [];
            return closingSteps({
              setting,
              tenantMachines: registry
                .nodes()
                .flatMap(({ name, fabric }) => (fabric?.tenant === undefined ? [] : name)),
              plain: new Map(registry.nodes().map(({ name }) => [name, plainOf(name)])),
            });
          },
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
