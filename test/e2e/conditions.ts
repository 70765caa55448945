/** Waits for states that follow a start or an ADD in the background, and counts the packets that an event costs. */
import type { ProcessStatus } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import type { Member } from "../lab/test-cluster.ts";

/** Waits until the host's agent is connected. Its first line of output waits at most 3 s for that, or 250 ms after a restart. */
export async function joined(host: Host): Promise<void> {
  await waitFor(`${host.name} to join`, () => {
    const { components } = JSON.parse(host.run(host.heddle("status", "--json"))) as ProcessStatus;
    return components.some(({ name, state }) => name === "server" && state === "ok");
  });
}

/** Waits for an echo. ADD returns before other nodes have the route to a new block. */
export async function reaches({ container }: Member, { ipv4 }: Member): Promise<void> {
  await waitFor(`${container.id} to reach ${ipv4}`, async () => {
    const { status } = await container.runAsync(["ping", "-c1", "-W1", ipv4]);
    return status === 0;
  });
}

/** Both containers ping each other every 10 ms while `meanwhile` runs; returns how many echoes were lost. */
export async function lostDuring([left, right]: readonly [Member, Member], meanwhile: () => Promise<void>) {
  const pings = [
    left.container.start(["ping", "-q", "-i", "0.01", right.ipv4]),
    right.container.start(["ping", "-q", "-i", "0.01", left.ipv4]),
  ];
  try {
    await meanwhile();
  } finally {
    for (const ping of pings) ping.kill("SIGINT");
  }
  await Promise.all(pings.map(({ ended }) => ended));
  return pings
    .map(({ stdout }) => {
      const [, sent, received] = /(\d+) packets transmitted, (\d+) received/.exec(stdout) ?? [];
      if (Number(sent) < 20) throw new Error(`too few echoes to judge: ${stdout}`);
      // The last echo may be in flight when ping is stopped.
      return Math.max(0, Number(sent) - Number(received) - 1);
    })
    .reduce((sum, lost) => sum + lost);
}
