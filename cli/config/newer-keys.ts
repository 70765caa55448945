/** Finds the keys of the configuration file with which an earlier release refuses to start. */
import type { ConfigFile } from "./config-file.ts";
import { backupCommandKey } from "./roles.ts";

const keysByRelease: Readonly<Record<string, readonly string[]>> = {
  "0.4.0": [
    "kubernetes",
    "kubernetes-account",
    "kubernetes-join-token",
    "log-format",
    "no-default-load-balancer",
    "no-kubernetes-node",
    "pod-backend",
    "pod-pool",
    "public-range",
  ],
  "0.5.0": ["fast-path"],
  "0.6.0": ["docker-tags", "grpc-advertise", "no-learn-servers", "peer-port"],
  "0.7.0": [backupCommandKey],
  "0.9.0": ["consul-namespace", "container-checks", "no-fast-path"],
};

export function keysUnknownTo(release: string, file: ConfigFile): readonly string[] {
  const newer = Object.entries(keysByRelease).flatMap(([since, keys]) => (since > release ? keys : []));
  return file.keys.filter((key) => newer.includes(key));
}
