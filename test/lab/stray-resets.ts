/** Kernels differ in what a reset with a wrong sequence number does to conntrack, so the suite and `test:vm` share this test. */
import assert from "node:assert/strict";
import { waitFor } from "./command.ts";
import { tcpFlows, trackedConnections } from "./fast-path.ts";
import type { Member } from "./test-cluster.ts";

const daySeconds = 86_400;

/** `address` leads to `tcp-flows.ts serve` in the server's container, on another host. */
export async function assertSurvivesStrayResets(
  client: Member,
  server: Member,
  address: string,
  port: number,
) {
  const entries = () =>
    [client, server]
      .flatMap(({ host }) => trackedConnections(host, port))
      .map(
        ({ state, timeoutSeconds }) =>
          `${state} for ${timeoutSeconds > daySeconds ? "days" : timeoutSeconds}`,
      );
  const lasting = ["ESTABLISHED for days", "ESTABLISHED for days"];
  const connection = client.container.start([...tcpFlows, "idle", address, `${port}`]);
  await waitFor("the first exchanges", () => connection.stdout === "idle\n");
  // The rules below would take a delayed ACK and those of its retransmissions, whose number is the right one.
  await waitFor("the last ACK", () =>
    /^0 +0 /.test(server.container.run(["ss", "-Htn", "state", "established", `sport = ${port}`])),
  );
  assert.deepEqual(entries(), lasting);

  // Three keepalives become resets: two that are half the range apart, and one that is one below the right number.
  const strays = ["tcp sequence set 7", `tcp sequence set ${2 ** 31 + 7}`, ""];
  // `tcp flags set` also writes the header's length, which recent kernels refuse.
  const rules = strays.map(
    (stray) => `tcp flags == ack limit rate 1/day burst 1 packets ${stray} @th,104,8 set 4 counter accept;`,
  );
  // A further keepalive would restore the entries' timeouts.
  const chain = `chain out { type filter hook output priority 0; ${rules.join("")} tcp flags == ack drop; }`;
  client.container.run(["nft", `table inet stray { ${chain}; }`]);
  await waitFor("the resets", () => !client.container.run(["nft", "list ruleset"]).includes("packets 0 "));
  const afterResets = entries();
  client.container.run(["nft", "delete table inet stray"]);
  assert.deepEqual(afterResets, lasting);

  connection.kill("SIGUSR2");
  await waitFor("more exchanges", () => connection.stdout === "idle\nidle\n" || !connection.running);
  assert.ok(connection.running, connection.stderr);
}
