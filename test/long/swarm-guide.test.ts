/** Follows docs/guides/swarm.md under traffic, on Docker 29, with its ways back. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { shellLine } from "../../base/text/index.ts";
import { waitFor } from "../lab/command.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { SwarmFabric, webClient, webServer } from "../lab/swarm-fabric.ts";
import { type Step, showsOutput, stepsOf } from "../manual/page.ts";
import { projectRoot } from "../rules/source-files.ts";

/** Docker keeps its own name server, as on a site that has not restarted it. */
const lab = new SwarmFabric(2, [], compiledDocker);
const manager = lab.host(0);
const worker = lab.host(1);
const steps = stepsOf(readFileSync(join(projectRoot, "docs/guides/swarm.md"), "utf8"));

/** A command warns if a busy Docker needs more than 10 s for the plugin. The reader then follows its advice. */
const slowHost = /^heddle: Docker on .* may not have the change yet; `heddle wait` waits for it\n/m;

async function follow({
  command,
  output,
  repeats,
}: Pick<Step, "command" | "output" | "repeats">): Promise<void> {
  const heddle = `heddle() { ${shellLine([manager.heddle()]).replace(" --run-dir", ' "$@" --run-dir')}; }`;
  const env = { DOCKER_HOST: `unix://${lab.engine(manager).socketPath}` };
  const attempt = async () => {
    const ended = await manager.runAsync(["bash", "-c", `${heddle}\n${command}`], {
      env,
      timeoutMs: 200_000,
    });
    const printed = ended.stdout + ended.stderr.replace(slowHost, "");
    expect(ended.status, printed).toBe(0);
    if (slowHost.test(ended.stderr)) await follow({ command: "heddle wait", output: [], repeats: true });
    if (output.length > 0) expect(showsOutput(output, printed), printed).toBe(true);
    return true;
  };
  await (repeats ? waitFor(command, attempt) : attempt());
}

/** Returns the lines of all tasks of `web`, also of those that an update has replaced. */
function requests(): string[] {
  const all = lab.docker(manager, "ps", "-aq", "-f", "label=com.docker.swarm.service.name=web").split("\n");
  return all.flatMap((id) => lab.docker(manager, "logs", id).split("\n")).filter(Boolean);
}

beforeAll(async () => {
  await lab.start();
  lab.initSwarm();
  lab.docker(manager, "swarm", "update", "--task-history-limit=20");
  lab.joinSwarm(worker);
  lab.docker(manager, "network", "create", "-d", "overlay", "old");
  // A virtual address would need IPVS.
  const common = [
    "--network=old",
    "--endpoint-mode=dnsrr",
    "--update-order=start-first",
    "--update-monitor=1s",
  ];
  const health = ["--health-cmd=wget -qO /dev/null http://127.0.0.1/", "--health-interval=2s"];
  lab.createService("api", ...common, ...health, lab.on(worker), ...webServer);
  await lab.until("the service", () => lab.docker(manager, "service", "ls").includes("1/1"));
  lab.createService("web", ...common, lab.on(manager), ...webClient("api"));
  await lab.task(manager, "web");
  await lab.until("the first answer", () => requests().includes("ok"));
});
afterAll(() => lab.dispose());

test("an application moves to Heddle, back to its overlay, and to Heddle again, without a lost request", async () => {
  const lost = () => requests().filter((line) => line !== "ok").length;
  const lostBefore = lost();
  const updates = steps.filter(({ command }) => command.startsWith("docker service update"));
  const waysBack = updates.toReversed().map((step) => ({
    ...step,
    command: step.command.replace(
      /--network-(add|rm)/,
      (_, verb) => `--network-${verb === "add" ? "rm" : "add"}`,
    ),
  }));
  const first = steps.findIndex((step) => updates.includes(step));
  for (const step of [...steps.slice(0, first), ...updates, ...waysBack, ...steps.slice(first)])
    await follow(step);
  const count = requests().length;
  await lab.until("further requests", () => requests().length > count + 5);
  expect(lost()).toBe(lostBefore);
  const networks = "{{range $name, $_ := .NetworkSettings.Networks}}{{$name}}{{end}}";
  expect(lab.docker(worker, "inspect", "-f", networks, await lab.task(worker, "api"))).toBe("shop");
}, 600_000);
