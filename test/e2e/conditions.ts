/** Waits for states that follow a start or an ADD in the background. */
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
