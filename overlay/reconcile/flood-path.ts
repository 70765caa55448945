/** The FDB entry by which frames of a layer-2 segment find another node, as desired and as Linux has it. Pure. */
import type { Ip } from "../../base/addr/index.ts";
import { isFloodMac } from "../../kernel/index.ts";
import { entryText } from "../entry/table-entry.ts";
import type { EntryPath } from "../plan/path-entries.ts";
import type { Comparison } from "./node-pass.ts";

/** Returns undefined if no port of the bridge leads to one of the node's underlay addresses. */
export function floodPath(
  bridge: string,
  underlay: readonly Ip[],
  { links, desired, kernel }: Comparison,
): Omit<EntryPath, "kind"> | undefined {
  const index = links.find(({ name }) => name === bridge)?.index;
  const ports = new Set(links.filter(({ masterIndex = 0 }) => masterIndex === index).map(({ name }) => name));
  for (const [key, entry] of desired) {
    if (entry.kind !== "fdb") continue;
    const { link, mac, destination } = entry.entry;
    if (!ports.has(link) || !isFloodMac(mac) || !underlay.some((ip) => ip === destination)) continue;
    const found = kernel.get(key);
    return {
      link,
      entries: [{ kind: "fdb", desired: entryText(entry), ...(found && { kernel: entryText(found) }) }],
    };
  }
  return undefined;
}
