/**
 * Stops a component of a Docker fabric at each step of a container's lifecycle. Whatever happens to that
 * container, no address is ever held twice, the next container starts, and nothing leaks after removal. Each
 * stop comes right after the agent answers the call that names the step, so that it hits Docker's next call.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { waitFor } from "./command.ts";
import type { DockerFabric, Running } from "./docker-fabric.ts";
import { image } from "./engine.ts";
import type { Host } from "./host.ts";

export interface Victim {
  readonly kill: () => Promise<void>;
  readonly start: () => Promise<void>;
  /** The only step at which to stop the component. The default is every step. */
  readonly step?: keyof typeof steps;
}

const steps = {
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

  beforeAll(async () => {
    await lab.start();
    lab.createNetwork("demo", ...network);
  });

  // A static address needs the server, which the previous test may have restarted.
  beforeEach(() => lab.connected());
  afterAll(() => lab.dispose());

  /** Addresses of all containers that run, on both engines. */
  function addresses(): string[] {
    return lab.hosts.flatMap((host) => {
      const ids = lab.docker(host, "ps", "-q").split("\n").filter(Boolean);
      if (ids.length === 0) return [];
      const format = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.GlobalIPv6Address}} {{end}}";
      const { stdout, stderr } = lab
        .engine(host)
        .tryDocker("inspect", "--type=container", "-f", format, ...ids);
      // A removal that is under way may end between the two commands.
      expect(stderr.replace(/.*No such container.*\n/g, "")).toBe("");
      return stdout.split(/\s+/).filter(Boolean);
    });
  }

  function calls(method: string): number {
    return lab.fabric.agent(h1).stderr.split(`"method":"${method}"`).length - 1;
  }

  const run = (host: Host, name: string, ...options: readonly string[]) =>
    lab.run(host, "demo", name, ...brief, ...options);

  async function expectUniqueAddresses(): Promise<void> {
    const all = addresses();
    expect(new Set(all).size).toBe(all.length);
  }

  /** Restarts the container if its engine stopped it. */
  function ensureRunning(host: Host, name: string): Running {
    if (lab.docker(host, "inspect", "-f", "{{.State.Running}}", name) !== "true")
      lab.docker(host, "start", name);
    return lab.inspect(host, "demo", name);
  }

  describe.each(Object.entries(victims))("a %s", (_, { kill, start, step }) => {
    test.each(Object.entries(steps).filter(([name]) => step === undefined || name === step))(
      "when %s: nothing leaks and no address is held twice",
      async (_, method) => {
        const name = `c${count++}`;
        run(h2, `n${name}`);
        const isLeaving = method.endsWith("Leave") || method.endsWith("DeleteEndpoint");
        if (isLeaving) run(h1, name);
        const before = calls(method);
        const command = isLeaving
          ? lab.engine(h1).dockerAsync("rm", "-f", name)
          : lab
              .engine(h1)
              .dockerAsync("run", "-d", "--network", "demo", "--name", name, ...brief, ...forever);
        await waitFor(method, () => calls(method) > before || undefined);
        await kill();
        await start();
        // Docker waits some seconds before it retries a call to an agent that was down. Other containers
        // start meanwhile.
        const next = run(h1, `x${name}`);
        await expectUniqueAddresses();
        await command;
        await expectUniqueAddresses();
        await lab.reaches(next, ensureRunning(h2, `n${name}`).ipv4);
        await lab.clear();
      },
    );

    test("while a container runs: it keeps its address, or gets another when it is started again", async () => {
      const name = `c${count++}`;
      const other = run(h2, `n${name}`);
      const one = run(h1, name);
      await lab.reaches(one, other.ipv4);
      await kill();
      await start();
      await expectUniqueAddresses();
      const neighbour = ensureRunning(h2, `n${name}`);
      const isRunning = lab.docker(h1, "inspect", "-f", "{{.State.Running}}", name) === "true";
      if (isRunning) expect(lab.pings(one, neighbour.ipv4)).toBe(true);
      lab.docker(h1, "restart", "-t", "0", name);
      await expectUniqueAddresses();
      await lab.reaches(lab.inspect(h1, "demo", name), neighbour.ipv6);
      await lab.clear();
    });

    test("between two starts with --ip: the container has its address again", async () => {
      const ip = `10.90.210.${count}`;
      const name = `c${count++}`;
      run(h1, name, "--ip", ip);
      await kill();
      // Docker retries calls while the agent is down, and the agent returns in time.
      const stopped = lab.engine(h1).dockerAsync("stop", "-t", "0", name);
      await start();
      await stopped;
      await waitFor(
        "the container to start",
        () => lab.engine(h1).tryDocker("start", name).status === 0 || undefined,
      );
      expect(lab.inspect(h1, "demo", name).ipv4).toBe(ip);
      await expectUniqueAddresses();
      await lab.clear();
    });
  });
}
