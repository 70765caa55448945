/** The places of a move on one host: its files and the spare ports. Every process loads this file. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** While Consul has its ports, each listener of Heddle has a port that is higher by this number. */
export const spareOffset = 10_000;

export function movePaths(dataDir: string) {
  const folder = join(dataDir, "consul");
  return {
    folder,
    /** The address of Consul, and the token for it. */
    access: join(folder, "access.json"),
    settings: join(folder, "settings.json"),
    /** The options that the last start took from these settings. They stay after the finish. */
    followed: join(folder, "followed.json"),
    progress: join(folder, "progress.json"),
    /** Exists while the host is redirected. The unit heddle-consul-redirect loads it at boot. */
    redirect: join(folder, "redirect.nft"),
    /** The default token of the Consul agent, which becomes that of Heddle's agent. */
    defaultToken: join(folder, "default.token"),
    /** Exists if the Consul agent has a token for DNS alone. */
    dnsToken: join(folder, "dns.token"),
    /** The name of Consul's systemd unit, once the finish replaces it. */
    unit: join(folder, "unit"),
    finished: join(folder, "finished"),
  };
}

export function isFinished(dataDir: string): boolean {
  return existsSync(movePaths(dataDir).finished);
}

export function replacedUnit(dataDir: string): string | undefined {
  return orUndefined(() => readFileSync(movePaths(dataDir).unit, "utf8").trim());
}

export function orUndefined<T>(attempt: () => T): T | undefined {
  try {
    return attempt();
  } catch {
    return undefined;
  }
}

export function isRedirected(dataDir: string): boolean {
  return existsSync(movePaths(dataDir).redirect);
}
