/** The commands for services and checks during an upgrade from the previous release and a rollback. */
import { afterAll, expect, test } from "vitest";
import type { CheckShape } from "../../api/index.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { previous } from "../lab/releases.ts";

const fabric = new MixedFabric(previous);
afterAll(() => fabric.dispose());

const put = (path: string, body = "") =>
  fabric.host("h2").run(["curl", "-sf", "-XPUT", "-d", body, `127.0.0.1:8500/v1/agent/${path}`]);

function check(): CheckShape | undefined {
  const checks = JSON.parse(fabric.heddle("h1", "check", "ls", "--service", "web", "--json")) as CheckShape[];
  return checks.find(({ id }) => id === "service:web");
}

test("a check keeps the time of its last change through an upgrade and a rollback", async () => {
  await fabric.startServers();
  await Promise.all(fabric.agents.map((name) => fabric.start(name)));
  put("service/register", JSON.stringify({ Name: "web", Check: { TTL: "1h" } }));
  put("check/warn/service:web?note=slow");
  await expect.poll(check).toMatchObject({ status: "warning", output: "slow" });
  expect(fabric.heddle("h1", "service", "show", "web")).toMatch(/service:web: warning for .*\n +slow/);

  await fabric.install("s1", current);
  put("check/fail/service:web");
  await expect.poll(check).toMatchObject({ status: "critical", changedAtMs: expect.any(Number) });
  const dated = check();
  for (const name of fabric.agents) await fabric.install(name, current);
  await fabric.install("s1", current);
  await expect.poll(check).toEqual(dated);

  for (const name of ["h2", "s1"] as const) await fabric.install(name, previous);
  await expect.poll(check).toEqual(dated);
});
