/** How the CPU time of what runs all the time grows with its job: the checks of an agent, `heddle render`, and the web UI's stream. */
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Background, waitFor } from "../../lab/command.ts";
import type { BenchRow } from "../result.ts";
import { ask, fillCatalog, register, repeat } from "./clients.ts";
import { cpuMs, cpuMsOf, heddle, httpPort, sizesRow, withDaemon } from "./daemon.ts";

const catalogSizes = [500, 5000] as const;
const changes = 10;

/** Registers services with a TCP check each, lets all checks run once, and lets all of them fail. */
export async function measureChecks(): Promise<BenchRow[]> {
  const sizes = [200, 2000] as const;
  const intervalMs = 10_000;
  const costs = { register: [] as number[], run: [] as number[], fail: [] as number[] };
  for (const size of sizes)
    await withDaemon(["up", "--no-docker"], async (pid) => {
      const target = createServer((socket) => socket.on("error", () => undefined).end());
      await once(target.listen(9000, "127.0.0.1"), "listening");
      const during = async (work: () => Promise<unknown>) => {
        const beforeMs = cpuMs(pid);
        await work();
        return cpuMs(pid) - beforeMs;
      };
      const Check = { TCP: "127.0.0.1:9000", Interval: `${intervalMs}ms` };
      const add = (at: number) =>
        ask("PUT", "/v1/agent/service/register", { Name: `s${at}`, Port: 9000, Check });
      costs.register.push(await during(() => repeat(size, 4, add).then(() => sleep(intervalMs))));
      costs.run.push(await during(() => sleep(intervalMs)));
      target.close();
      costs.fail.push(await during(() => sleep(intervalMs)));
    });
  return Object.entries(costs).map(([name, each]) => sizesRow(`checks_${name}`, sizes, each, 12));
}

/** The cost of one change for `heddle render`, with a module that asks for each service by its name. */
export function measureRender(): Promise<BenchRow[]> {
  return withDaemon(["server"], async (_, directory) => {
    const costs: number[] = [];
    const module = join(directory, "all.ts");
    const output = join(directory, "output");
    const text = "services().map(({ name }) => service(name).map(({ hostPort }) => hostPort)).join(' ')";
    writeFileSync(module, `export default ({ services, service }) => ${text};`);
    let port = 10_000;
    const change = async () => {
      await register("node-0", "s0", "i0", ++port);
      const isRendered = () =>
        (existsSync(output) && readFileSync(output, "utf8").includes(`:${port}`)) || undefined;
      await waitFor("the rendered change", isRendered, 60_000);
    };
    for (const [step, size] of catalogSizes.entries()) {
      await fillCatalog(catalogSizes[step - 1] ?? 0, size);
      const render = new Background([
        heddle,
        "render",
        module,
        "--output",
        output,
        "--quiet",
        "10ms",
        "--run-dir",
        join(directory, "run"),
      ]);
      try {
        await change();
        costs.push((await cpuMsOf(render.pid, () => repeat(changes, 1, change))) / changes);
      } finally {
        await render.stop();
      }
    }
    return [sizesRow("render_change", catalogSizes, costs, 12)];
  });
}

/** Measures the server's cost of opening the web UI's first view, and of keeping it open while a check changes twice a second. */
export function measurePage(): Promise<BenchRow[]> {
  const routes = [
    "status",
    "status/fabric",
    "watch/services",
    "watch/nodes",
    "checks?status=critical&status=warning&stale",
  ];
  const query = routes.map((route) => `source=${encodeURIComponent(`/v1/heddle/${route}`)}`).join("&");
  const open = async () => {
    const [stream] = (await once(get(`http://127.0.0.1:${httpPort}/ui/events?${query}`), "response")) as [
      IncomingMessage,
    ];
    return stream.on("error", () => undefined).resume();
  };
  const flap = (at: number) => {
    const Check = { CheckID: "flapping", Name: "up", Status: at % 2 === 0 ? "critical" : "passing" };
    return ask("PUT", "/v1/catalog/register", { Node: "alone", Address: "192.0.2.2", Check }).then(() =>
      sleep(500),
    );
  };
  return withDaemon(["server"], async (pid) => {
    const costs = { open: [] as number[], changes: [] as number[] };
    (await open()).destroy();
    for (const [step, size] of catalogSizes.entries()) {
      await fillCatalog(catalogSizes[step - 1] ?? 0, size);
      let stream: IncomingMessage | undefined;
      costs.open.push(
        await cpuMsOf(pid, async () => {
          stream = await open();
        }),
      );
      costs.changes.push(await cpuMsOf(pid, () => repeat(2 * changes, 1, flap)));
      stream?.destroy();
    }
    return [
      sizesRow("page_open", catalogSizes, costs.open, 12),
      sizesRow("page_changes", catalogSizes, costs.changes, 2),
    ];
  });
}
