/**
 * Kills the agent at each step of a container's lifecycle on its host, and the server and the engine at some;
 * test/long/docker-restart-steps.test.ts has their other steps.
 * Also covers calls that Docker gave up on, and operation without a server.
 */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { createNetwork, DockerFabric } from "../lab/docker-fabric.ts";
import { refusePlugin } from "../lab/refusing-plugin.ts";
import { restartMatrix } from "../lab/restart-matrix.ts";

const lab = new DockerFabric(2, ["--shutdown-timeout=1"]);
const h1 = lab.host(0);
const h2 = lab.host(1);

restartMatrix(lab, {
  "killed agent": {
    kill: () => lab.fabric.agent(h1).killHard(),
    start: async () => void (await lab.startAgent(h1)),
    steps: [
      "an address is requested",
      "the endpoint is created",
      "the container joins",
      "the container leaves",
      "the endpoint is deleted",
    ],
  },
  "killed server": {
    kill: () => lab.fabric.server.killHard(),
    start: async () => void (await lab.fabric.startServer()),
    steps: ["an address is requested"],
  },
  "stopped engine": {
    kill: () => lab.engine(h1).stop(),
    start: () => lab.engine(h1).start(),
    steps: ["the container joins"],
  },
  "killed engine": {
    kill: () => lab.engine(h1).killHard(),
    start: () => lab.engine(h1).start(),
    steps: ["the endpoint is created", "the endpoint is deleted"],
  },
});

describe("containers whose exit Docker never reported", () => {
  test("have their address again when they start, or leave nothing", async () => {
    const ip = "10.90.211.1";
    lab.run(h1, "demo", "again", "--ip", ip);
    const gone = lab.run(h1, "demo", "gone");
    await lab.fabric.agent(h1).killHard();
    const plugin = await refusePlugin(join(lab.engine(h1).pluginDir, "heddle.sock"));
    for (const command of [
      ["stop", "-t", "0", "again"],
      ["rm", "-f", "gone"],
    ])
      await lab.engine(h1).dockerAsync(...command);
    await plugin.close();
    const ends = ["NetworkDriver.Leave", "NetworkDriver.DeleteEndpoint", "IpamDriver.ReleaseAddress"];
    expect(plugin.refused).toEqual(expect.arrayContaining(ends));
    await lab.startAgent(h1);
    await waitFor(
      "the address to be free again",
      () => lab.engine(h1).tryDocker("start", "again").status === 0 || undefined,
    );
    expect(lab.inspect(h1, "demo", "again").ipv4).toBe(ip);
    await waitFor(
      "leaked resources to be released",
      () => !lab.left(h1).some((line) => line.endsWith(` ${gone.ipv4}`)) || undefined,
    );
    await lab.reaches({ host: h2, name: "neighbour" }, ip);
    await lab.clear();
  });
});

describe("without a server", () => {
  test("containers start and stop; calls that need the server are refused in time", async () => {
    lab.run(h1, "demo", "warm");
    lab.docker(h1, ...createNetwork, "--subnet", "10.93.0.0/16", "--ip-range", "10.93.7.0/24", "ranged");
    lab.run(h1, "ranged", "warm2");
    lab.fabric.server.kill("SIGSTOP");
    const one = lab.run(h1, "demo", "c1");
    expect(lab.run(h1, "ranged", "c2").ipv4).toMatch(/^10\.93\.7\.\d+$/);
    const { status, stderr } = lab
      .engine(h1)
      .tryDocker(...createNetwork, "--subnet", "10.95.0.0/16", "later");
    expect(status).toBe(1);
    // The call ends when the agent closes the silent connection.
    expect(stderr).toMatch(/CONTROL_UNAVAILABLE/);
    expect(lab.pings(one, lab.inspect(h1, "demo", "warm").ipv4)).toBe(true);
    lab.docker(h1, "rm", "-f", "c1", "c2", "warm", "warm2");
    lab.fabric.server.kill("SIGCONT");
    lab.docker(h1, "network", "rm", "ranged");
    await lab.clear();
  });
});
