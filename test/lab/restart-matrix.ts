/**
 * Stops a component of a Docker fabric at steps of a container's lifecycle. Whatever happens to that
 * container, no address is ever held twice, the next container starts, and nothing leaks after removal. Each
 * stop comes right after the agent answers the call that names the step, so that it hits Docker's next call.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { waitFor } from "./command.ts";
import type { DockerFabric, Running } from "./docker-fabric.ts";
import { image } from "./engine.ts";

export interface Victim {
  readonly kill: () => Promise<void>;
  readonly start: () => Promise<void>;
  /** The steps at which to stop the component. */
  readonly steps: readonly (keyof typeof methods)[];
}

const methods = {
  "an address is requested": "IpamDriver.RequestAddress",
  "the endpoint is created": "NetworkDriver.CreateEndpoint",
  "the container joins": "NetworkDriver.Join",
  "the container leaves": "NetworkDriver.Leave",
  "the endpoint is deleted": "NetworkDriver.DeleteEndpoint",
} as const;

/** PID 1 ignores SIGTERM unless it has a handler, so Docker would wait 10 s for each container. */
const brief = ["--stop-timeout", "1"];
const forever = [image, "/bin/sleep", "100000"];

/** Arguments for `docker network create`. */
const network = ["--ipv6", "--subnet", "10.90.0.0/16", "--subnet", "fd90::/64", "-o", "heddle.network=demo"];

/** Starts the fabric and defines tests that churn containers on its first host. */
export function restartMatrix(lab: DockerFabric, victims: Readonly<Record<string, Victim>>): void {
  const h1 = lab.host(0);
  const h2 = lab.host(1);
  let count = 0;
  /** Runs on the second host through all these tests. */
  let neighbour: Running;

  beforeAll(async () => {
    await lab.start();
    lab.createNetwork("demo", ...network);
    neighbour = lab.run(h2, "demo", "neighbour");
  });

  // A static address needs the server, which the previous test may have restarted.
  beforeEach(() => lab.connected());
  afterAll(() => lab.dispose());

  function expectUniqueAddresses(): void {
    const ids = lab.docker(h1, "ps", "-q").split("\n").filter(Boolean);
    if (ids.length === 0) return;
    const format = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.GlobalIPv6Address}} {{end}}";
    const { stdout, stderr } = lab.engine(h1).tryDocker("inspect", "--type=container", "-f", format, ...ids);
    // A removal that is under way may end between the two commands.
    expect(stderr.replace(/.*No such container.*\n/g, "")).toBe("");
    const all = [neighbour.ipv4, neighbour.ipv6, ...stdout.split(/\s+/).filter(Boolean)];
    expect(new Set(all).size).toBe(all.length);
  }

  function calls(method: string): number {
    return lab.fabric.agent(h1).stderr.split(`"method":"${method}"`).length - 1;
  }

  const run = (name: string, ...options: readonly string[]) =>
    lab.run(h1, "demo", name, ...brief, ...options);

  async function expectNoLeak(): Promise<void> {
    await lab.removeContainers(h1);
    await lab.nothingLeft(h1);
  }

  describe.each(Object.entries(victims))("a %s", (_, { kill, start, steps }) => {
    test.each(steps)("when %s: nothing leaks and no address is held twice", async (step) => {
      const method = methods[step];
      const name = `c${count++}`;
      const isLeaving = method.endsWith("Leave") || method.endsWith("DeleteEndpoint");
      if (isLeaving) run(name);
      const before = calls(method);
      const command = isLeaving
        ? lab.engine(h1).dockerAsync("rm", "-f", name)
        : lab.engine(h1).dockerAsync("run", "-d", "--network", "demo", "--name", name, ...brief, ...forever);
      await waitFor(method, () => calls(method) > before || undefined);
      await kill();
      await start();
      // Docker waits some seconds before it retries a call to an agent that was down. Other containers
      // start meanwhile.
      const next = run(`x${name}`);
      expectUniqueAddresses();
      await command;
      expectUniqueAddresses();
      await lab.reaches(next, neighbour.ipv4);
      await expectNoLeak();
    });

    test("while containers run: one keeps its address until it is started again, and one with --ip has it again", async () => {
      const ip = `10.90.210.${count}`;
      const one = run(`c${count++}`);
      const fixed = run(`f${one.name}`, "--ip", ip);
      await lab.reaches(one, neighbour.ipv4);
      await kill();
      // Docker retries calls while the agent is down, and the agent returns in time.
      const stopped = lab.engine(h1).dockerAsync("stop", "-t", "0", fixed.name);
      await start();
      await stopped;
      expectUniqueAddresses();
      const isRunning = lab.docker(h1, "inspect", "-f", "{{.State.Running}}", one.name) === "true";
      if (isRunning) expect(lab.pings(one, neighbour.ipv4)).toBe(true);
      await waitFor(
        "the container to start",
        () => lab.engine(h1).tryDocker("start", fixed.name).status === 0,
      );
      expect(lab.inspect(h1, "demo", fixed.name).ipv4).toBe(ip);
      lab.docker(h1, "restart", "-t", "0", one.name);
      expectUniqueAddresses();
      await lab.reaches(one, neighbour.ipv6);
      await expectNoLeak();
    });
  });
}
