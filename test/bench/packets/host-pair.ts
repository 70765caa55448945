/** Two hosts on one cable. A lab's switch would add the same cost to every path, and so flatter the slow ones. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { Family } from "../../../base/addr/index.ts";
import { run } from "../../lab/command.ts";
import { Host } from "../../lab/host.ts";
import { requireSandbox } from "../../world.ts";

export type HostPair = readonly [client: Host, server: Host];

/** `number` is 1 for the client's host and 2 for the server's. */
export function underlayAddress(family: Family, number: number): string {
  return family === 4 ? `10.77.1.${number}` : `fd77::${number}`;
}

export function openHostPair(cleanup: AsyncDisposableStack): HostPair {
  requireSandbox();
  const directory = mkdtempSync(join(tmpdir(), "heddle-pair-"));
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }));
  const addHost = (number: number) => {
    const name = `h${number}`;
    const id = `${basename(directory)}-${name}`;
    run(["ip", "netns", "add", id]);
    cleanup.defer(() => void run(["ip", "netns", "delete", id]));
    const place = { netns: `/run/netns/${id}`, directory: join(directory, name), prefix: `${id}-` };
    const host = new Host({ name, address: underlayAddress(4, number), ...place });
    return cleanup.adopt(host, () => host.dispose());
  };
  const pair = [addHost(1), addHost(2)] as const;
  runScript(pair[0], `ip link add eth0 type veth peer name eth0 netns ${basename(pair[1].netns)}`);
  for (const [index, host] of pair.entries())
    runScript(
      host,
      `sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.eth0.accept_dad=0
       ip address add ${host.address}/24 dev eth0
       ip address add ${underlayAddress(6, index + 1)}/64 dev eth0
       ip link set lo up
       ip link set eth0 up
       ip route add default via ${underlayAddress(4, 254)}
       ip route add default via ${underlayAddress(6, 254)}`,
    );
  return pair;
}

export function runScript(place: Pick<Host, "run">, script: string): void {
  place.run(["sh", "-ec", script]);
}
