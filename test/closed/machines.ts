/** Steps on the hosts of a lab that the tests of this folder share. */
import { readFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { join } from "node:path";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";

/** The policy and the first rule that Docker gives the chain FORWARD, for tests that need no engine. */
export const dockersChains = ["iptables", "ip6tables"]
  .flatMap((program) =>
    ["-N DOCKER-USER", "-I FORWARD -j DOCKER-USER", "-P FORWARD DROP"].map((words) => `${program} ${words}`),
  )
  .join("\n");

export const forward = (value: number) =>
  `sysctl -qw net.ipv4.ip_forward=${value} net.ipv6.conf.all.forwarding=${value}`;

/** Does the job of a file in /etc/sysctl.d, which the machines of a lab do not load. */
export function forwardAtBoot(machine: PackagedHost): void {
  const write = "echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding";
  machine.write(
    "etc/systemd/system/forward.service",
    `[Unit]\nBefore=docker.service heddle.service\n[Service]\nType=oneshot\nExecStart=sh -c "${write}"\n[Install]\nWantedBy=multi-user.target\n`,
  );
  machine.sh("systemctl enable --now forward");
}

export function addressesOf({ address }: Host): [ipv4: string, ipv6: string] {
  const [, , segment, number] = address.split(".");
  return [address, `fd77:0:0:${segment}::${number}`];
}

export function sh(host: Host, script: string): string {
  return host.run(["sh", "-ec", script]).trim();
}

/** Returns a program as JavaScript. A container has no compile cache, so Node would spend 0.4 s on the types at each start. */
export function withoutTypes(path: string): string {
  return stripTypeScriptTypes(readFileSync(path, "utf8"));
}

/** Starts a server on port 80. */
export async function serve(where: Pick<Host, "start">): Promise<void> {
  const server = where.start([
    process.execPath,
    join(import.meta.dirname, "../lab/who.ts"),
    "serve",
    "it",
    "80",
  ]);
  await waitFor("the server", () => server.stdout.includes("ready"));
}
