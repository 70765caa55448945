import { describe, expect, test } from "vitest";
import { Durations, systemClock } from "../../base/clock/index.ts";
import { startHttp } from "../../test/fixtures/raw-http.ts";
import { createApi } from "../create-api.ts";
import type { ApiHandler } from "../http/request.ts";
import { counter, durations, gauge, type Metric } from "./metric.ts";
import { ResponseTimes } from "./response-times.ts";

const self = { node: "n1", id: "id", address: "", datacenter: "dc1", version: "1", server: true, meta: {} };

async function read(format: string, ...metrics: readonly Metric[]): Promise<string> {
  const handle = createApi({ self, clock: systemClock, meters: [() => metrics] });
  const request = { method: "GET", target: `/v1/agent/metrics${format}`, headers: {}, body: Buffer.of() };
  const { status, headers, body } = await handle(request);
  expect(status).toBe(200);
  expect(headers["Content-Type"]).toMatch(format === "" ? /json/ : /^text\/plain; version=0\.0\.4/);
  return String(body);
}

function timesOf(...ms: readonly number[]): Durations {
  const times = new Durations();
  for (const each of ms) times.note(each);
  return times;
}

describe("for Prometheus", () => {
  test("a gauge is printed with underscores, its help text and its labels", async () => {
    const text = await read(
      "?format=prometheus",
      gauge("heddle.active-pools", "Pools", [{ value: 2, labels: { network: 'a "b"\n' } }]),
    );
    expect(text).toContain(
      '# HELP heddle_active_pools Pools\n# TYPE heddle_active_pools gauge\nheddle_active_pools{network="a \\"b\\"\\n"} 2\n',
    );
  });

  test("durations are a histogram in seconds, in which each bucket includes the lower ones", async () => {
    const times = timesOf(0.05, 20, 20, 60_000);
    const text = await read("?format=prometheus", durations("t.seconds", "T", [{ value: times }]));
    const lines = text.split("\n");
    expect(lines).toContain("# TYPE t_seconds histogram");
    expect(lines).toContain('t_seconds_bucket{le="0.0001"} 1');
    expect(lines).toContain('t_seconds_bucket{le="0.025"} 3');
    expect(lines).toContain('t_seconds_bucket{le="10"} 3');
    expect(lines).toContain('t_seconds_bucket{le="+Inf"} 4');
    expect(lines).toContain("t_seconds_count 4");
    expect(lines.find((line) => line.startsWith("t_seconds_sum"))).toMatch(/ 60\.04/);
  });

  test("the process itself is measured, too", async () => {
    const text = await read("?format=prometheus");
    for (const name of ["process_start_time_seconds", "process_open_fds", "nodejs_eventloop_lag_p99_seconds"])
      expect(text).toMatch(new RegExp(`^${name} `, "m"));
  });
});

describe("in Consul's JSON", () => {
  test("gauges, counters and samples have the fields that Consul's clients read", async () => {
    const labels = { network: "default" };
    const json = JSON.parse(
      await read(
        "",
        gauge("a", "A", [{ value: 3, labels }]),
        counter("b.total", "B", 5),
        durations("c.seconds", "C", [{ value: timesOf(2000, 4000) }]),
      ),
    );
    expect(json.Timestamp).toMatch(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \+0000 UTC$/);
    expect(json.Points).toEqual([]);
    expect(json.Gauges).toContainEqual({ Name: "a", Value: 3, Labels: labels });
    const Rate = expect.any(Number);
    expect(json.Counters).toEqual([
      { Name: "b.total", Count: 5, Sum: 5, Min: 1, Max: 1, Mean: 1, Stddev: 0, Rate, Labels: {} },
    ]);
    expect(json.Samples).toEqual([
      { Name: "c.seconds", Count: 2, Sum: 6, Min: 2, Max: 4, Mean: 3, Stddev: 1, Rate, Labels: {} },
    ]);
  });

  test("a sample without events has finite numbers", async () => {
    const json = JSON.parse(await read("", durations("c.seconds", "C", [{ value: new Durations() }])));
    expect(json.Samples).toMatchObject([{ Count: 0, Min: 0, Max: 0, Mean: 0, Stddev: 0 }]);
  });
});

test("an unknown format is refused with the accepted one", async () => {
  const handle = createApi({ self, clock: systemClock });
  const request = { method: "GET", target: "/v1/agent/metrics?format=xml", headers: {}, body: Buffer.of() };
  expect(await handle(request)).toMatchObject({ status: 400, body: expect.stringContaining("prometheus") });
});

test("HTTP requests are timed by method and status, except blocking queries", async () => {
  const times = new ResponseTimes();
  const handle: ApiHandler = async ({ target }) => ({
    status: target === "/none" ? 404 : 200,
    headers: {},
    body: "",
  });
  const { client } = await startHttp(handle, {}, { times });
  for (const target of ["/a", "/b?stale", "/none", "/a?index=5", "/a?wait=1s&index=5", "/a?hash=x"])
    await client.exchange("GET", target);
  const counts = times.read().values.map(({ value, labels }) => [labels, (value as Durations).count]);
  expect(counts).toEqual([
    [{ method: "GET", code: "200" }, 2],
    [{ method: "GET", code: "404" }, 1],
  ]);
});

test.each([
  ["application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1", "text/plain"],
  ["text/plain;version=0.0.4;q=1,*/*;q=0.1", "text/plain"],
  ["application/json, text/plain, */*", "application/json"],
])("a client that accepts %s gets %s without a format", async (accept, type) => {
  const handle = createApi({ self, clock: systemClock });
  const request = { method: "GET", target: "/v1/agent/metrics", headers: { accept }, body: Buffer.of() };
  expect((await handle(request)).headers["Content-Type"]).toContain(type);
});
