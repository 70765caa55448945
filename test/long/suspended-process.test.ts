/** The commands of a host whose agent was suspended by SIGSTOP. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Examination } from "../../host/index.ts";
import type { Host } from "../lab/host.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let host: Host;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 }, agent: () => ["--no-docker"] });
  host = cluster.host("h2");
});
afterAll(() => cluster?.dispose());

test("status and doctor name the process, and their fix resumes it", async () => {
  const agent = cluster.fabric.agent(host);
  agent.kill("SIGSTOP");
  try {
    const doctor = await host.runAsync(host.heddle("doctor", "--json", "--data-dir", host.dataDir));
    const [{ summary = "", cure = "" } = {}] = (JSON.parse(doctor.stdout) as Examination).obstacles;
    expect(doctor.status).toBe(1);
    expect(summary).toMatch(
      /^heddle agent \(process \d+\) does not answer, because a signal has suspended it$/,
    );
    expect(await host.runAsync(host.heddle("status"))).toMatchObject({
      status: 1,
      stderr: `heddle: cannot read the status: ${summary}; run \`${cure}\` [DAEMON_NOT_ANSWERING]\n`,
    });
    host.run(["sh", "-ec", cure]);
    expect(await host.runAsync(host.heddle("status"))).toMatchObject({ status: 0 });
  } finally {
    agent.kill("SIGCONT");
  }
});

test("`heddle down` stops a suspended process", async () => {
  cluster.fabric.agent(host).kill("SIGSTOP");
  expect(await host.runAsync(host.heddle("down", "--data-dir", host.dataDir))).toMatchObject({ status: 0 });
});
