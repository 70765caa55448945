/**
 * A lock with one holder: the session that has acquired `PREFIX/.lock`.
 *
 * Source: consul/api, lock.go.
 */
import { FabricError } from "../../base/errors/index.ts";
import {
  type Contender,
  isSemaphore,
  keyPath,
  type LockProtocol,
  lockKey,
  protocolFlags,
  readEntries,
} from "./protocol.ts";

export function mutex({ client, prefix, session }: Contender): LockProtocol {
  const path = keyPath(lockKey(prefix));
  const change = (verb: "acquire" | "release") =>
    client.json<boolean>("PUT", `${path}?${verb}=${session}&flags=${protocolFlags.mutex}`);
  return {
    watched: `${path}?consistent`,
    async attempt([entry]) {
      if (entry && isSemaphore(entry))
        throw new FabricError(
          "CLI_CONFLICT",
          `acquire ${entry.Key}: the key is a semaphore; give its number of holders with -n, or use another prefix`,
        );
      if (entry?.Session && entry.Session !== session) return "busy";
      // A free key is refused during the lock delay of its previous holder.
      return (await change("acquire")) ? "held" : "delayed";
    },
    isHeld: ([entry]) => entry?.Session === session,
    async release() {
      if (!(await change("release"))) return;
      const [entry] = await readEntries(client, path);
      if (entry && !entry.Session && !isSemaphore(entry))
        await client.send("DELETE", `${path}?cas=${entry.ModifyIndex}`);
    },
  };
}
