/** The commands for services and checks during an upgrade from 0.3.0 and a rollback, which does not record times. */
import { afterAll, expect, test } from "vitest";
import type { CheckShape } from "../../api/index.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { earlierRelease } from "../lab/releases.ts";

const earlier = earlierRelease("0.3.0");
const fabric = new MixedFabric(earlier);
afterAll(() => fabric.dispose());

const put = (path: string, body = "") =>
  fabric.host("h2").run(["curl", "-sf", "-XPUT", "-d", body, `127.0.0.1:8500/v1/agent/${path}`]);

function check(): CheckShape | undefined {
  const checks = JSON.parse(fabric.heddle("h1", "check", "ls", "--service", "web", "--json")) as CheckShape[];
  return checks.find(({ id }) => id === "service:web");
}

test("a check of an earlier agent has a time while the server has this release", async () => {
  await fabric.startServers();
  await Promise.all(fabric.agents.map((name) => fabric.start(name)));
  await fabric.install("h1", current);
  put("service/register", JSON.stringify({ Name: "web", Check: { TTL: "1h" } }));
  put("check/warn/service:web?note=slow");
  await expect.poll(check).toMatchObject({ status: "warning", output: "slow" });
  expect(fabric.heddle("h1", "service", "show", "web")).toMatch(/service:web: warning\n +slow/);

  await fabric.install("s1", current);
  put("check/fail/service:web");
  await expect.poll(check).toMatchObject({ status: "critical", changedAtMs: expect.any(Number) });
  const dated = check();
  await fabric.install("h2", current);
  await fabric.install("s1", current);
  await expect.poll(check).toEqual(dated);

  await fabric.install("s1", earlier, "--rollback", earlier.version);
  await expect.poll(check).toMatchObject({ status: "critical" });
  expect(check()).not.toHaveProperty("changedAtMs");
});
