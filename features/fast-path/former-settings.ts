/**
 * The file with the host's conntrack settings from before the fast path, in the form of sysctl.conf(5). It is not in the
 * journal, so that a dry run can read it beside the agent, and an operator can apply it with `sysctl -p`. Its first line names
 * the boot and the network namespace, because the host may have other settings after a reboot.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { writeWhole } from "../../base/files/index.ts";
import { systemBootClock } from "../../ipam/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import type { FormerSettings } from "./kernel/index.ts";

export function formerSettingsPath(dataDir: string): string {
  return join(dataDir, "before-fast-path.conf");
}

export function formerSettings(dataDir: string, { netnsId }: Pick<Kernel, "netnsId">): FormerSettings {
  const path = formerSettingsPath(dataDir);
  const head = `# boot ${systemBootClock().now().bootId}, network namespace ${netnsId}\n`;
  return {
    load() {
      const text = existsSync(path) ? readFileSync(path, "utf8") : "";
      if (!text.startsWith(head)) return {};
      const lines = text.matchAll(/^net\.netfilter\.(nf_conntrack_tcp_\w+) = (\d+)$/gm);
      return Object.fromEntries(lines.map(([, name = "", value = ""]) => [name, value]));
    },
    save(settings) {
      const lines = Object.entries(settings).map(([name, value]) => `net.netfilter.${name} = ${value}\n`);
      writeWhole(path, head + lines.join(""), 0o600);
    },
  };
}
