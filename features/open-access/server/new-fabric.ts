/**
 * The part that gives a new fabric its first rights, in one transaction before any listener opens. DNS gets rights of its own,
 * unless the fabric takes over from Consul. A server in a pod also turns ACLs on. Nobody has to keep a token for that, because
 * the server's socket has all rights.
 */
import { existsSync } from "node:fs";
import { aclModeKey, levelPart, registryPart, serverPart, storePart } from "../../../daemon/server/index.ts";
import { bootstrapKey, type DnsRights, dnsRightsKey } from "../../../registry/index.ts";
import { readKeys, type Store, type Write } from "../../../store/index.ts";
import { movePaths } from "../../consul-move/host/places.ts";
import { moveKey } from "../../consul-move/server/keys.ts";

export const firstRightsPart = serverPart({
  name: "first rights",
  needs: { storage: storePart, catalog: registryPart, level: levelPart },
  async open({ options }, { storage: { store }, catalog: { registry }, level }) {
    const isFromConsul = async () =>
      existsSync(movePaths(options.dataDir).access) || (await readKeys(store, [moveKey]))[0] !== undefined;
    // In an older fabric, the finish of the upgrade has written that key.
    if (level.state === "finished" && registry.acl.revisionOf(dnsRightsKey) === 0) {
      const isInPod = options.clusters?.some(({ kubeconfig }) => kubeconfig === undefined);
      const writes =
        isInPod && options.acl === undefined ? denial(options.aclInitialToken !== undefined) : [];
      await decideDnsRights(store, (await isFromConsul()) ? "anonymous" : "own", writes);
      await registry.barrier();
    }
    return { value: { isFromConsul } };
  },
});

/** The first decision stays, and only that one makes the further writes. @throws STORE_UNAVAILABLE */
export async function decideDnsRights(
  store: Store,
  rights: DnsRights,
  further: readonly Write[] = [],
): Promise<void> {
  await store.txn({
    compare: [{ key: dnsRightsKey, exists: false }],
    success: [{ op: "put", key: dnsRightsKey, value: Buffer.from(rights) }, ...further],
  });
}

/** A fabric that needs no first token counts as bootstrapped, so that an unknown token gets the usual `ACL not found`. */
function denial(hasFirstToken: boolean): readonly Write[] {
  const put = (key: string, text: string): Write => ({ op: "put", key, value: Buffer.from(text) });
  return [put(aclModeKey, "deny"), ...(hasFirstToken ? [] : [put(bootstrapKey, "")])];
}
