/**
 * The views `keys/<path>`: a key of the key/value store and the keys below it, separated by slashes, so that DNS naming
 * schemes can answer from keys. A write updates the open views of the key's own path and of its parents. This costs one
 * lookup per slash, whatever the number of views. Views are computed at most once per turn of the event loop.
 *
 * Always holds: only the keys of naming schemes have views, because a node subscribes without a token.
 *
 * Limits: a path with more than `viewKeysMax` keys yields one item that reports this; a value larger than
 * `viewKeyBytesMax` is omitted.
 */

import { guarded } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { type KvEntry, type RegistryReads, topicKey } from "../../../registry/index.ts";
import type { ControlServerLimits } from "../../limits.ts";
import { type KeyViewItem, overflowKey } from "../../view-items.ts";
import type { ViewSource } from "./view-source.ts";

type KeyLimits = Pick<ControlServerLimits, "viewKeysMax" | "viewKeyBytesMax">;

/** The top folders from which naming schemes answer. */
const namingRoots: readonly string[] = ["skydns"];
const kvTopic = topicKey({ kind: "kv", key: "" });

export function keyViewSource(registry: RegistryReads, limits: KeyLimits): ViewSource {
  const openPaths = new Map<string, () => void>();
  const dirty = new Set<string>();
  const refresh = () => {
    const paths = [...dirty];
    dirty.clear();
    for (const path of paths) openPaths.get(path)?.();
  };
  registry.onChange(({ topics }) => {
    if (openPaths.size === 0) return;
    const wasClean = dirty.size === 0;
    for (const topic of topics)
      if (topic.startsWith(kvTopic))
        for (const path of pathsOf(topic.slice(kvTopic.length))) if (openPaths.has(path)) dirty.add(path);
    if (wasClean && dirty.size > 0) setImmediate(guarded("update a view of keys", refresh));
  });
  return {
    prefix: "keys/",
    async open(path, sink) {
      if (!pathsOf(path).some((each) => namingRoots.includes(each))) throw notForNodes(path);
      const recompute = () => sink.load(registry.index, readKeys(registry, path, limits));
      openPaths.set(path, recompute);
      recompute();
      return {
        caughtUp: async (revision, signal) => {
          await registry.applied(revision, signal);
          if (dirty.has(path)) await new Promise((resolve) => setImmediate(resolve));
        },
        close: () => {
          if (openPaths.get(path) === recompute) openPaths.delete(path);
        },
      };
    },
  };
}

function notForNodes(path: string): FabricError {
  return new FabricError(
    "CONTROL_VIEW_UNKNOWN",
    `subscribe to key ${JSON.stringify(path)}: only the keys of DNS naming schemes have views; read it over HTTP`,
    { details: { view: `keys/${path}` } },
  );
}

/** Returns the key and its parents: `a/b/c`, `a/b`, `a`. */
function pathsOf(key: string): string[] {
  const paths = [key];
  for (let at = key.lastIndexOf("/"); at > 0; at = key.lastIndexOf("/", at - 1)) paths.push(key.slice(0, at));
  return paths;
}

function readKeys(
  registry: RegistryReads,
  path: string,
  { viewKeysMax, viewKeyBytesMax }: KeyLimits,
): ReadonlyMap<string, string> {
  const own = registry.kv(path);
  const below = registry.kvList(`${path}/`, viewKeysMax + 1);
  const entries: readonly KvEntry[] = own ? [own, ...below] : below;
  if (entries.length > viewKeysMax) return new Map([[overflowKey, "{}"]]);
  const items = new Map<string, string>();
  for (const { key, value } of entries) {
    if (value.length > viewKeyBytesMax) continue;
    const item: KeyViewItem = { value: new TextDecoder().decode(value) };
    items.set(key, JSON.stringify(item));
  }
  return items;
}
