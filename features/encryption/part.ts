/** The server's part behind `heddle encryption`. The agents apply the setting in features/wireguard. */
import { nodeReportsPart, registryPart, serverPart, storePart } from "../../daemon/server/index.ts";
import { readEncryption, writeEncryption } from "../../registry/index.ts";
import type { EncryptionBackend } from "./routes.ts";

export const encryptionPart = serverPart({
  name: "encryption",
  needs: { storage: storePart, catalog: registryPart, reports: nodeReportsPart },
  open(_context, { storage: { store }, catalog: { registry }, reports }) {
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
              plain: new Map(registry.nodes().map(({ name }) => [name, plainOf(name)])),
            });
          },
          // The raised level alone applies it.
          apply: async () => undefined,
        },
      ],
      operations: async () => (await import("./routes.ts")).encryptionOperations(backend),
    };
  },
});
