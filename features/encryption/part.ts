/** The server's part behind `heddle encryption`. The agents apply the setting in features/wireguard. */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import { isPublicIp } from "../../base/addr/index.ts";
import { waitAtMost } from "../../base/clock/index.ts";
import { parseJson, someOf } from "../../base/text/index.ts";
import { assertOffered, membersOf, offers, releaseOfNode } from "../../control/index.ts";
import { registryPart, rowWaitMs, serverPart, storePart } from "../../daemon/server/index.ts";
import {
  type EncryptionSetting,
  encryptionKey,
  encryptionOf,
  writeEncryption,
} from "../../registry/index.ts";
import { readKeys } from "../../store/index.ts";
import type { EncryptionBackend } from "./routes.ts";

export const encryptionPart = serverPart({
  name: "encryption",
  needs: { storage: storePart, catalog: registryPart },
  open({ clock }, { storage: { store }, catalog: { registry } }) {
    const earlierNodes = () =>
      registry.nodes().filter(({ fabric }) => fabric && !offers(releaseOfNode(fabric), "encryption"));
    /** The last known setting, which stands while the store does not answer. */
    let setting: EncryptionSetting = "unset";
    const backend: EncryptionBackend = {
      async read() {
        const [item] = await readKeys(store, [encryptionKey]);
        setting = encryptionOf(item && (parseJson(item.value) ?? null));
        return { setting, earlierNodes: earlierNodes().map(({ name }) => name) };
      },
      async write(desired) {
        const use = { encryptsPublicPaths: true };
        assertOffered(`turn encryption ${desired}`, use, membersOf([], registry.servers()));
        await store.txn({ success: [writeEncryption(desired)] });
        return backend.read();
      },
    };
    return {
      operations: async () => (await import("./routes.ts")).encryptionOperations(backend),
      async status() {
        const names = earlierNodes().flatMap(({ name, fabric }) =>
          fabric?.underlay.some(isPublicIp) ? name : [],
        );
        if (names.length < 2) return [];
        const reading = backend.read().catch(() => undefined);
        await waitAtMost(clock, rowWaitMs(registry), reading);
        return [earlierNodesRow(names, setting)];
      },
    };
  },
});

/** Agents name their own plain paths, which leaves those between two nodes of earlier releases. */
function earlierNodesRow(names: readonly string[], setting: EncryptionSetting): ComponentStatus {
  const summary = `nodes ${someOf(names)} run an earlier release, and do not encrypt between their public addresses`;
  const problem = { code: "path-unencrypted", summary, fix: "upgrade their agents" } as const;
  return statusRow("earlier nodes", setting === "on" ? [problem] : [], { ok: summary });
}
