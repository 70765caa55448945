/** A Docker Engine whose list of containers is larger than any single answer may be, as on a CI host with thousands of leftovers. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { DockerFabric } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";
import { componentsOf } from "../lab/local-api.ts";

const lab = new DockerFabric(1);
const host = lab.host(0);
const engine = lab.engine(host);
/** A few such containers take the place of thousands. Each of their events repeats the labels. */
const labels = [1, 2, 3, 4, 5, 6].map((i) => `--label=filler${i}=${"x".repeat(120_000)}`);

beforeAll(async () => {
  await lab.start();
  lab.createNetwork("demo");
  for (let i = 0; i < 12; i++) engine.docker("create", "--network", "demo", ...labels, image, "/bin/true");
  const list = ["curl", "-s", "--unix-socket", engine.socketPath, "http://docker/containers/json?all=1"];
  expect(host.run(list).length).toBeGreaterThan(8 * 2 ** 20);
});
afterAll(() => lab.dispose());

test("docker restart keeps the address beside more than 8 MiB of stopped containers", () => {
  const { ipv4 } = lab.run(host, "demo", "app");
  engine.docker("restart", "-t", "0", "app");
  expect(lab.inspect(host, "demo", "app").ipv4).toBe(ipv4);
});

test("an agent that starts beside them keeps the address too, and reports no problem", async () => {
  const { ipv4 } = lab.inspect(host, "demo", "app");
  await lab.fabric.agent(host).stop();
  await lab.startAgent(host);
  engine.docker("restart", "-t", "0", "app");
  expect(lab.inspect(host, "demo", "app").ipv4).toBe(ipv4);
  expect(componentsOf(host).flatMap((row) => row.problems ?? [])).toEqual([]);
});
