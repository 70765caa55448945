/**
 * The file with the host's conntrack settings from before the fast path, in the form of sysctl.conf(5). It is not in the
 * journal, so that a dry run can read it beside the agent, and an operator can apply it with `sysctl -p`.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { writeWhole } from "../../../base/files/index.ts";
import type { FormerSettings } from "../../../overlay/index.ts";

export function formerSettingsPath(dataDir: string): string {
  return join(dataDir, "before-fast-path.conf");
}

export function formerSettings(dataDir: string): FormerSettings {
  const path = formerSettingsPath(dataDir);
  return {
    load() {
      const text = existsSync(path) ? readFileSync(path, "utf8") : "";
      const lines = text.matchAll(/^net\.netfilter\.(nf_conntrack_tcp_\w+) = (\d+)$/gm);
      return Object.fromEntries(lines.map(([, name = "", value = ""]) => [name, value]));
    },
    save(settings) {
      const lines = Object.entries(settings).map(([name, value]) => `net.netfilter.${name} = ${value}\n`);
      writeWhole(path, lines.join(""), 0o600);
    },
  };
}
