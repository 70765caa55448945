import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ApiRequest } from "../../../api/index.ts";
import type { AliasProbe, CheckStatus } from "../../../health/index.ts";
import { AgentState } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { until } from "../../../test/fixtures/api.ts";
import { aliasNodesMax, aliasSource } from "./aliases.ts";

async function setUp() {
  const clock = new ManualClock();
  const state = await AgentState.open({ store: new MemoryStore(), node: "n1" });
  /** Requests to the server about other nodes; each one blocks until there is a newer state. */
  const requests: ApiRequest[] = [];
  let index = 1;
  let reachable = true;
  let isRefused = false;
  let checks: object[] = [];
  let wake: () => void = () => undefined;
  const ask = async (request: ApiRequest) => {
    requests.push(request);
    const seen = Number(/index=(\d+)/.exec(request.target)?.[1] ?? -1);
    while (seen === index && reachable && !isRefused)
      await new Promise<void>((resolve, reject) => {
        wake = resolve;
        request.signal?.addEventListener("abort", () => reject(request.signal?.reason as Error));
      });
    if (!reachable) throw new Error("no server");
    if (isRefused) return { status: 403, headers: {}, body: "ACL not found" };
    const body = request.target.startsWith("/v1/health/") ? checks : { Services: [{ ID: "db" }] };
    return { status: 200, headers: { "x-consul-index": String(index) }, body: JSON.stringify(body) };
  };
  const says = (status: CheckStatus, serviceId = "db") => {
    checks = [{ CheckID: "c", Name: "check", Status: status, Output: "why", ServiceID: serviceId }];
    index++;
    wake();
  };
  const follow = (alias: Partial<AliasProbe>) => {
    const reports: string[] = [];
    const stop = source("alias", { kind: "alias", ...alias }, (status, output) =>
      reports.push(`${status}: ${output}`),
    );
    onTestFinished(stop);
    return { reports, stop };
  };
  const source = aliasSource({ node: "n1", state, clock, ask });
  const lose = (lost: boolean) => {
    reachable = !lost;
    wake();
  };
  const refuse = (refused: boolean) => {
    isRefused = refused;
    wake();
  };
  return { state, clock, follow, says, lose, refuse, requests };
}

describe("an alias of its own node", () => {
  test("follows the checks of the instance and the node, but neither other checks nor itself", async () => {
    const { state, follow } = await setUp();
    const { reports } = follow({ service: "db" });
    expect(reports).toEqual(["critical: Service db could not be found on node n1"]);
    await state.registerService({ name: "db" }, false);
    expect(reports.at(-1)).toBe("passing: No checks found.");
    const manual = (id: string) => ({
      id,
      name: id,
      probe: { kind: "none" } as const,
      status: "passing" as const,
    });
    await state.registerService({ name: "web" }, false);
    await state.registerCheck(manual("of-db"), "db");
    await state.registerCheck(manual("of-node"), "");
    await state.registerCheck(manual("of-web"), "web");
    await state.registerCheck(manual("alias"), "");
    expect(reports.at(-1)).toBe("passing: All checks passing.");
    const count = reports.length;
    state.setStatus("of-web", "critical", "x");
    state.setStatus("alias", "critical", "x");
    expect(reports).toHaveLength(count);
    state.setStatus("of-node", "warning", "hot");
    expect(reports.at(-1)).toBe('warning: Aliased check "of-node" failing: hot');
    state.setStatus("of-db", "critical", "gone");
    expect(reports.at(-1)).toBe('critical: Aliased check "of-db" failing: gone');
    state.setStatus("of-db", "passing", "");
    state.setStatus("of-node", "passing", "");
    expect(reports.at(-1)).toBe("passing: All checks passing.");
  });

  test("is judged again only after a change of its own service or of the node", async () => {
    const { state, follow } = await setUp();
    for (const name of ["db", "web"])
      await state.registerService({ name, checks: [{ id: name, probe: { kind: "none" } }] });
    const [db] = ["db", "web"].map((service) => follow({ service }));
    const read = vi.spyOn(state, "checksOf");
    state.setStatus("web", "passing", "");
    expect(read.mock.calls.flat()).toEqual(["", "web"]);
    await state.deregisterCheck("db");
    expect(db?.reports.at(-1)).toBe("passing: No checks found.");
  });

  test("settles a chain of any length at once, and gives a circle a few updates per second", async () => {
    const { state, clock } = await setUp();
    const source = aliasSource({ node: "n1", state, clock, ask: vi.fn() });
    const names = Array.from({ length: 30 }, (_, at) => `s${at}`);
    for (const name of names)
      await state.registerService({ name, checks: [{ id: name, probe: { kind: "none" } }] });
    const reported = vi.fn((id: string, status: CheckStatus, output: string) =>
      state.setStatus(id, status, output),
    );
    const link = (id: string, service: string) =>
      onTestFinished(
        source(id, { kind: "alias", service }, (status, output) => reported(id, status, output)),
      );
    for (let at = names.length - 1; at > 0; at--) link(`s${at}`, `s${at - 1}`);
    state.setStatus("s0", "passing", "");
    expect(state.checksOf("s29").map(({ record }) => record.status)).toEqual(["passing"]);
    link("s0", "s29");
    reported.mockClear();
    state.setStatus("s0", "critical", "down");
    expect(reported.mock.calls.length).toBeGreaterThanOrEqual(names.length);
    expect(reported.mock.calls.length).toBeLessThanOrEqual(4 * names.length);
  });

  test("sends no updates after it was stopped", async () => {
    const { state, follow } = await setUp();
    const { reports, stop } = follow({ node: "N1", service: "db" });
    stop();
    await state.registerService({ name: "db" }, false);
    expect(reports).toHaveLength(1);
  });
});

describe("an alias of another node", () => {
  test("uses one query per node, whatever the number of aliases, until the last one ends", async () => {
    const { follow, says, requests } = await setUp();
    says("passing");
    const one = follow({ node: "n2", service: "db" });
    const two = follow({ node: "N2", service: "db" });
    await until(() => one.reports.length > 0 && two.reports.length > 0);
    expect(one.reports).toEqual(["passing: All checks passing."]);
    says("critical");
    await until(() => two.reports.length === 2);
    expect(one.reports.at(-1)).toBe('critical: Aliased check "check" failing: why');
    await until(() => requests.length === 5);
    expect(requests.filter(({ target }) => target.startsWith("/v1/health/"))).toHaveLength(2);
    one.stop();
    expect(requests.at(-1)?.signal?.aborted).toBe(false);
    two.stop();
    expect(requests.at(-1)?.signal?.aborted).toBe(true);
  });

  test("keeps its status while no server can be reached, and catches up afterwards", async () => {
    const { follow, says, lose, clock } = await setUp();
    says("passing");
    const { reports } = follow({ node: "n2", service: "db" });
    await until(() => reports.length === 1);
    lose(true);
    says("critical");
    await clock.advance(60_000);
    expect(reports).toHaveLength(1);
    lose(false);
    await clock.advance(5000);
    await until(() => reports.length === 2);
    expect(reports.at(-1)).toContain("critical");
  });

  test("is critical while the servers refuse the agent's token", async () => {
    const { follow, says, refuse, clock } = await setUp();
    says("passing");
    const { reports } = follow({ node: "n2", service: "db" });
    await until(() => reports.length === 1);
    refuse(true);
    await until(() => reports.length === 2);
    expect(reports.at(-1)).toMatch(/^critical: .*the agent's token may not read it/);
    refuse(false);
    await clock.advance(5000);
    await until(() => reports.length === 3);
    expect(reports.at(-1)).toBe("passing: All checks passing.");
  });

  test("is critical beyond the maximum number of nodes", async () => {
    const { follow } = await setUp();
    for (let at = 0; at < aliasNodesMax; at++) follow({ node: `other${at}` });
    expect(follow({ node: "one-more" }).reports).toEqual([
      `critical: this agent already watches ${aliasNodesMax} other nodes; use fewer`,
    ]);
  });
});
