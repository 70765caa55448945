/** The real Open MPI runs across two hosts, in containers that have the same name on both, as Compose's replicas have. */
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { DockerFabric } from "../lab/docker-fabric.ts";
import type { Host } from "../lab/host.ts";
import { compileForMpi, jobImage, jobVolumes, loadJobImage, sshd } from "../lab/job-programs.ts";
import { projectRoot } from "../rules/source-files.ts";

const lab = new DockerFabric(2);
const h1 = lab.host(0);
const program = join(mkdtempSync(join(tmpdir(), "heddle-mpi-")), "program");
const tutorial = readFileSync(join(projectRoot, "docs/tutorials/analytics.md"), "utf8");
const byAddresses = /^mpirun .*$/m.exec(tutorial)?.[0] ?? "";
const byReverseNames =
  "mpirun --host $(dig +short tasks.node | xargs -n1 dig +short -x | paste -sd,) ./program";
/** The host names of the containers of the service `node`. */
let nodes: string[] = [];

/** Runs a container of the project `sim` as Compose does, and returns its output. */
function runAs(host: Host, service: string, options: readonly string[], command: readonly string[]): string {
  const labels = { project: "sim", service, oneoff: service === "node" ? "False" : "True" };
  const labelled = Object.entries(labels).map(([key, value]) => `--label=com.docker.compose.${key}=${value}`);
  const network = ["--network=sim", `--network-alias=${service}`, "--dns=169.254.1.1"];
  const volumes = [...jobVolumes, `--volume=${program}:/program:ro`];
  return lab.docker(host, "run", ...options, ...labelled, ...network, ...volumes, jobImage, ...command);
}

const inNewContainer = (line: string) => runAs(h1, "job", ["--rm"], ["timeout", "60", "sh", "-c", line]);

function expectOneRankPerContainer(mpirun: string): void {
  const rows = inNewContainer(mpirun)
    .split("\n")
    .map((line) => line.split(" "));
  expect(rows.map(([name]) => name).toSorted()).toEqual(nodes.toSorted());
  expect(rows.map(([, rank, sender]) => `${sender} → ${rank}`).toSorted()).toEqual([
    "0 → 1",
    "1 → 2",
    "2 → 0",
  ]);
}

beforeAll(async () => {
  await lab.start();
  loadJobImage(lab.hosts.map((host) => lab.engine(host)));
  compileForMpi(join(projectRoot, "test/fixtures/mpi-ring.c"), program);
  lab.createNetwork("sim", "--subnet", "10.90.0.0/16", "-o", "heddle.network=sim");
  const replica = (host: Host, name: string) =>
    runAs(host, "node", ["-d", `--name=${name}`], sshd).slice(0, 12);
  nodes = [replica(h1, "sim-node-1"), replica(lab.host(1), "sim-node-1"), replica(lab.host(1), "sim-node-2")];
  await waitFor("three tasks", () => inNewContainer("dig +short tasks.node | wc -l") === "3");
});
afterAll(() => lab.dispose(), 60_000);

test("the tutorial's mpirun starts one rank in each container of tasks.NAME", () =>
  expectOneRankPerContainer(byAddresses));

test("a host list of reverse names does the same", () => expectOneRankPerContainer(byReverseNames));

test("the next job, with other ports, runs under the policies that were suggested after the last one", () => {
  const policies = h1.run(h1.heddle("policy", "suggest", "--network", "sim"));
  h1.run(h1.heddle("policy", "apply", "--wait", "-"), { input: policies });
  expectOneRankPerContainer(byReverseNames);
  const ssh = "timeout 2 bash -c '</dev/tcp/node/22'; echo $?";
  expect(runAs(h1, "other", ["--rm"], ["sh", "-c", ssh])).toBe("124");
});
