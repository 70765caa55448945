import { createServer, type RequestListener, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { systemClock } from "../base/clock/index.ts";
import { shrinkHeap } from "../base/memory/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import type { Check } from "./check.ts";
import { HealthRunner, type HealthRunnerOptions } from "./health-runner.ts";
import { healthLimits } from "./limits.ts";
import type { CheckStatus } from "./probes/probe.ts";

interface Report {
  readonly id: string;
  readonly status: CheckStatus;
  readonly output: string;
  readonly atMs: number;
}

let clock: ManualClock;
let reports: Report[];
let deregistered: string[];
const runners: HealthRunner[] = [];
const servers: Server[] = [];

beforeEach(() => {
  clock = new ManualClock();
  reports = [];
  deregistered = [];
});
afterEach(async () => {
  await Promise.all(runners.splice(0).map((runner) => runner.close()));
  for (const server of servers.splice(0)) {
    server.close();
    server.closeAllConnections();
  }
});

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

function start(options: Partial<HealthRunnerOptions> = {}): HealthRunner {
  const used = options.clock ?? clock;
  const sink = {
    report: (id: string, status: CheckStatus, output: string) =>
      void reports.push({ id, status, output, atMs: used.monotonicMs() }),
    deregister: (serviceId: string) => void deregistered.push(serviceId),
  };
  const runner = new HealthRunner({ clock, random: () => 0.5, sink, ...options });
  runners.push(runner);
  return runner;
}

const ttl: Check = { id: "t", serviceId: "web", probe: { kind: "ttl", ttlMs: 10_000 } };

describe("TTL and manual checks", () => {
  test("become critical without a report within the TTL, and recover with the next one", async () => {
    const runner = start();
    runner.put({ ...ttl, status: "passing" });
    await clock.advance(9999);
    expect(reports).toEqual([]);
    await clock.advance(1);
    expect(reports).toMatchObject([{ id: "t", status: "critical", output: "TTL expired", atMs: 10_000 }]);
    runner.setTtl("t", "passing", "back");
    expect(reports.at(-1)).toMatchObject({ status: "passing", output: "back" });
    await clock.advance(9000);
    runner.setTtl("t", "passing", "still");
    await clock.advance(9000);
    expect(runner.current("t")).toEqual({ status: "passing", output: "still" });
  });

  test("of kind none keep the status that was set", async () => {
    const runner = start();
    runner.put({ id: "m", probe: { kind: "none" } });
    runner.setTtl("m", "warning", "by hand");
    await clock.advance(1e9);
    expect(reports).toMatchObject([{ id: "m", status: "warning", output: "by hand" }]);
  });

  test("deregister their service after the configured time in critical, but not before the minimum", async () => {
    start().put({ ...ttl, deregisterCriticalServiceAfterMs: 1000 });
    await clock.advance(59_999);
    expect(deregistered).toEqual([]);
    await clock.advance(1);
    expect(deregistered).toEqual(["web"]);
  });

  test("support times longer than the maximum of a timer", async () => {
    const runner = start({ clock: systemClock });
    const setTimer = vi.spyOn(systemClock, "setTimer");
    runner.put({ ...ttl, probe: { kind: "ttl", ttlMs: 1e12 } });
    expect(setTimer.mock.calls[0]?.[0]).toBe(2 ** 31 - 1);
    setTimer.mockRestore();
  });
});

describe("after a restart", () => {
  const passing = { ...ttl, status: "passing" } as const;

  test("a TTL expires at its original time, or immediately if that has passed", async () => {
    start().put(passing, { setAgoMs: 4000, output: "ok" });
    await clock.advance(5999);
    expect(reports).toEqual([]);
    await clock.advance(1);
    const output = "TTL expired (last output before timeout follows): ok";
    expect(reports).toMatchObject([{ status: "critical", output, atMs: 6000 }]);
    start().put(passing, { setAgoMs: 14_000, output: "" });
    expect(reports.at(-1)).toMatchObject({ status: "critical", output: "TTL expired", atMs: 6000 });
  });

  test("a probe runs soon, whatever its interval is", async () => {
    const probe = { kind: "tcp", host: "127.0.0.1", port: 1, intervalMs: 3_600_000 } as const;
    start().put({ id: "p", probe, status: "passing" }, { setAgoMs: 0, output: "" });
    await clock.advance(2500);
    await vi.waitFor(() => expect(reports).toMatchObject([{ status: "critical", atMs: 2500 }]));
  });
});

describe("put()", () => {
  test("with an unchanged definition changes nothing", async () => {
    const runner = start();
    runner.put({ ...ttl, status: "passing" });
    await clock.advance(6000);
    runner.put({ ...ttl, status: "passing" });
    await clock.advance(4000);
    expect(reports).toMatchObject([{ status: "critical", atMs: 10_000 }]);
  });

  test("with a changed definition keeps status and output", async () => {
    const runner = start();
    runner.put(ttl);
    runner.setTtl("t", "passing", "fine");
    runner.put({ ...ttl, probe: { kind: "ttl", ttlMs: 20_000 } });
    expect(runner.current("t")).toEqual({ status: "passing", output: "fine" });
    expect(reports.at(-1)).toMatchObject({ status: "passing", output: "fine" });
    await clock.advance(20_000);
    expect(reports.at(-1)).toMatchObject({ status: "critical", atMs: 20_000 });
  });

  test.each<[string, Parameters<HealthRunner["put"]>[0]]>([
    ["an empty id", { id: "", probe: { kind: "none" } }],
    ["a TTL of zero", { id: "x", probe: { kind: "ttl", ttlMs: 0 } }],
    [
      "a URL that is a file",
      { id: "x", probe: { kind: "http", url: "file:///etc/passwd", intervalMs: 1000 } },
    ],
    ["no URL", { id: "x", probe: { kind: "http", url: "", intervalMs: 1000 } }],
    ["port 0", { id: "x", probe: { kind: "tcp", host: "a", port: 0, intervalMs: 1000 } }],
    ["no program", { id: "x", probe: { kind: "script", args: [], intervalMs: 1000 } }],
    [
      "an interval that is no number",
      { id: "x", probe: { kind: "tcp", host: "a", port: 1, intervalMs: Number.NaN } },
    ],
    [
      "a warning later than critical",
      {
        id: "x",
        probe: { kind: "tcp", host: "a", port: 1, intervalMs: 1 },
        failuresBeforeWarning: 3,
        failuresBeforeCritical: 2,
      },
    ],
    [
      "a type of a later release, as in its journal",
      { id: "x", probe: { kind: "later", intervalMs: 1000 } as unknown as Check["probe"] },
    ],
  ])("refuses %s", (_name, check) => {
    expect(() => start().put(check)).toThrow(expect.objectContaining({ code: "HEALTH_INVALID_CHECK" }));
  });

  test("refuses scripts unless they are enabled, and checks above the limit", () => {
    const check: Check = { id: "s", probe: { kind: "script", args: ["true"], intervalMs: 1000 } };
    expect(() => start().put(check)).toThrow(expect.objectContaining({ code: "HEALTH_SCRIPTS_DISABLED" }));
    const runner = start({ enableScripts: true, limits: { checksMax: 1 } });
    runner.put(check);
    expect(() => runner.put(ttl)).toThrow(expect.objectContaining({ code: "HEALTH_LIMIT" }));
  });
});

test("setTtl() reports a check that does not exist, and one that determines its status itself", () => {
  const runner = start();
  runner.put({ id: "p", probe: { kind: "tcp", host: "127.0.0.1", port: 1, intervalMs: 1000 } });
  expect(() => runner.setTtl("q", "passing", "")).toThrow(
    expect.objectContaining({ code: "HEALTH_CHECK_NOT_FOUND" }),
  );
  expect(() => runner.setTtl("p", "passing", "")).toThrow(
    expect.objectContaining({ code: "HEALTH_CHECK_NOT_MANUAL" }),
  );
});

describe("probes", () => {
  const refused: Check = {
    id: "p",
    probe: { kind: "tcp", host: "127.0.0.1", port: 1, intervalMs: 4000 },
    status: "passing",
  };

  test("start after a random part of the interval and report a refused connection immediately", async () => {
    start().put(refused);
    await clock.advance(1999);
    expect(reports).toEqual([]);
    await clock.advance(1);
    await vi.waitFor(() => expect(reports).toMatchObject([{ status: "critical", atMs: 2000 }]));
  });

  test("run no more often than the minimum interval allows", async () => {
    let requests = 0;
    const url = await serve((_, response) => response.end(String(++requests)));
    const runner = start({ random: () => 0 });
    runner.put({ id: "p", probe: { kind: "http", url, intervalMs: 1 } });
    await clock.advance(0);
    await vi.waitFor(() => expect(runner.current("p")?.output).toContain("Output: 1"));
    await clock.advance(999);
    expect(requests).toBe(1);
    await clock.advance(1);
    await vi.waitFor(() => expect(runner.current("p")?.output).toContain("Output: 2"));
  });

  test("start one interval after the previous start, however long the run took", async () => {
    const pending: ServerResponse[] = [];
    const url = await serve((_, response) => void pending.push(response));
    const runner = start({ random: () => 0 });
    runner.put({ id: "p", probe: { kind: "http", url, intervalMs: 4000 } });
    await clock.advance(0);
    await vi.waitFor(() => expect(pending).toHaveLength(1));
    await clock.advance(3000);
    pending[0]?.end();
    await vi.waitFor(() => expect(runner.current("p")?.status).toBe("passing"));
    await clock.advance(1000);
    await vi.waitFor(() => expect(pending).toHaveLength(2));
  });

  test("report a server that does not respond within interval + timeout", async () => {
    let requests = 0;
    const url = await serve((_, response) => void (++requests === 1 && response.end()));
    const runner = start({ random: () => 0 });
    runner.put({ id: "p", probe: { kind: "http", url, intervalMs: 2000, timeoutMs: 1000 } });
    await clock.advance(0);
    await vi.waitFor(() => expect(reports.at(-1)?.status).toBe("passing"));
    await clock.advance(2000);
    await vi.waitFor(() => expect(requests).toBe(2));
    await clock.advance(1000);
    await vi.waitFor(() => expect(reports.at(-1)?.status).toBe("critical"));
  });

  test("never exceed the limit of concurrent runs, and all get their turn", async () => {
    let running = 0;
    let most = 0;
    const url = await serve((_, response) => {
      most = Math.max(most, ++running);
      setTimeout(() => {
        running -= 1;
        response.end();
      }, 20);
    });
    const runner = start({ random: () => 0, limits: { probesInFlightMax: 2 } });
    for (let n = 0; n < 8; n += 1)
      runner.put({ id: `p${n}`, probe: { kind: "http", url, intervalMs: 60_000 } });
    await clock.advance(0);
    await vi.waitFor(() => expect(reports.filter((each) => each.status === "passing")).toHaveLength(8));
    expect(most).toBe(2);
  });

  test.each([
    ["probes", healthLimits.probeCountsMs],
    ["scripts", healthLimits.scriptCountsMs],
  ])("%s that hang with a long timeout do not stop other checks", async (kind, countsMs) => {
    const url = await serve((request, response) => request.url === "/" && response.end());
    const timing = { intervalMs: 60_000, timeoutMs: 86_400_000 };
    const probe = (hangs: boolean): Check["probe"] =>
      kind === "probes"
        ? { kind: "http", url: hangs ? `${url}hang` : url, ...timing }
        : { kind: "script", args: ["sleep", hangs ? "60" : "0"], ...timing };
    const limits = { probesInFlightMax: 2, scriptsInFlightMax: 2 };
    const runner = start({ random: () => 0, enableScripts: true, limits });
    for (const id of ["a", "b", "c", "d", "other"]) runner.put({ id, probe: probe(id !== "other") });
    await clock.advance(2 * countsMs);
    await vi.waitFor(() => expect(reports).toMatchObject([{ id: "other", status: "passing" }]), 10_000);
  });

  test("report nothing after remove() and close()", async () => {
    let requests = 0;
    const url = await serve(() => {
      requests += 1;
    });
    const runner = start({ random: () => 0 });
    runner.put({ id: "p", probe: { kind: "http", url, intervalMs: 1000 } });
    runner.put({ ...refused, id: "q" });
    await clock.advance(0);
    await vi.waitFor(() => expect(requests).toBe(1));
    runner.remove("p");
    reports.length = 0;
    await runner.close();
    await clock.advance(100_000);
    expect(reports).toEqual([]);
  });
});

describe("aliases", () => {
  const alias: Check = { id: "a", serviceId: "web", probe: { kind: "alias", service: "db" } };

  test("have the status that they follow, until they are removed", () => {
    let tell: (status: CheckStatus, output: string) => void = () => undefined;
    let followed = 0;
    const runner = start({
      aliases: (_id, _alias, report) => {
        followed++;
        tell = report;
        return () => void followed--;
      },
    });
    runner.put(alias);
    tell("passing", "fine");
    tell("critical", "gone");
    expect(reports.map(({ status, output }) => `${status} ${output}`)).toEqual([
      "passing fine",
      "critical gone",
    ]);
    expect(() => runner.setTtl("a", "passing", "")).toThrow(
      expect.objectContaining({ code: "HEALTH_CHECK_NOT_MANUAL" }),
    );
    runner.remove("a");
    expect(followed).toBe(0);
    tell("passing", "late");
    expect(reports).toHaveLength(2);
  });

  test("and programs in containers are refused if the runner has no source or container engine for them", () => {
    const runner = start({ enableScripts: true });
    const probe = { kind: "exec", container: "c", args: ["true"], intervalMs: 1000 } as const;
    const exec: Check = { id: "x", probe };
    for (const check of [alias, exec])
      expect(() => runner.put(check)).toThrow(expect.objectContaining({ code: "HEALTH_INVALID_CHECK" }));
    const withEngine = start({ exec: async () => ({ exitCode: 0 }) });
    expect(() => withEngine.put(exec)).toThrow(expect.objectContaining({ code: "HEALTH_SCRIPTS_DISABLED" }));
    expect(() => withEngine.put({ ...alias, probe: { kind: "alias", service: "" } })).toThrow(
      expect.objectContaining({ code: "HEALTH_INVALID_CHECK" }),
    );
  });
});

test("a finished run leaves nothing in memory, even if its probe has left a listener on the signal", async () => {
  const signals: WeakRef<AbortSignal>[] = [];
  const runner = start({
    enableScripts: true,
    async exec(_container, _args, { signal }) {
      signal.addEventListener("abort", () => undefined);
      signals.push(new WeakRef(signal));
      return { exitCode: 0 };
    },
  });
  runner.put({ id: "x", probe: { kind: "exec", container: "c", args: ["true"], intervalMs: 1000 } });
  await clock.advance(10_000);
  expect(signals).toHaveLength(10);
  const kept = () => {
    shrinkHeap();
    return signals.slice(0, -1).filter((signal) => signal.deref()).length;
  };
  await expect.poll(kept).toBe(0);
});
