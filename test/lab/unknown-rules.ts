/** Judges the firewalls of a lab's host as its agent does. */
import { type HostView, readUnknownRules, systemHost, type UnknownRules } from "../../host/index.ts";
import { ownTables } from "../fixtures/nft-tables.ts";
import type { Host } from "./host.ts";

/** Matches the result for a host that keeps the whole fast path. */
export const allKnown = { rules: [], unread: [], filtersBridges: false };

export function viewOf(host: Host): HostView {
  const output = (command: readonly string[]) => {
    const { status, stdout } = host.tryRun(command);
    return status === 0 ? stdout : undefined;
  };
  return { ...systemHost(), run: async (command) => output(command), read: (path) => output(["cat", path]) };
}

export function unknownRulesOn(host: Host, harmless: readonly string[] = []): Promise<UnknownRules> {
  return readUnknownRules(viewOf(host), { ownTables, tunnelPort: 4789, harmless });
}
