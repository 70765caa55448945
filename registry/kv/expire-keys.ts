/** Background worker that deletes keys whose TTL is over, and revokes leases that no key uses. */
import { ExpiryWorker, type ExpiryWorkerOptions } from "../expiry-worker.ts";
import type { RegistryWrites } from "../writes.ts";
import { releasedLeaseTopic as prefix } from "./kv-ttls.ts";

export function expireKeys(options: ExpiryWorkerOptions<Pick<RegistryWrites, "expireKey">>): ExpiryWorker {
  const { registry, writer } = options;
  return new ExpiryWorker(options, {
    all: () => registry.keyLeases(),
    touchedBy: (topic) => (topic.startsWith(prefix) ? [topic.slice(prefix.length)] : []),
    isDue: (lease) => {
      const { key, lasts } = registry.keyTtl(lease);
      return (key !== undefined) !== lasts;
    },
    end: (lease) => writer.expireKey(lease),
  });
}
