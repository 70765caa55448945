import { parseJson } from "../../base/text/index.ts";
import { serverPart, storePart } from "../../daemon/server/index.ts";
import { encryptionKey, encryptionOf, writeEncryption } from "../../registry/index.ts";
import { readKeys } from "../../store/index.ts";
import type { EncryptionBackend } from "./routes.ts";

export const encryptionPart = serverPart({
  name: "encryption",
  needs: { storage: storePart },
  open(_context, { storage: { store } }) {
    const backend: EncryptionBackend = {
      async read() {
        const [item] = await readKeys(store, [encryptionKey]);
        const setting = encryptionOf(item && (parseJson(item.value) ?? null));
        return { setting, earlierNodes: [] };
      },
      async write(desired) {
        await store.txn({ success: [writeEncryption(desired)] });
        return backend.read();
      },
    };
    return {
      operations: async () => (await import("./routes.ts")).encryptionOperations(backend),
    };
  },
});
