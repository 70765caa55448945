/**
 * Real processes live through a healthy week, the end of an authority, wrong clocks, months of outages and ten years. Nobody runs a
 * command, except the fix of the one warning. The tests follow each other in one history.
 */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { AgedFabrics } from "../lab/ageing/aged-fabrics.ts";
import { type AgeingLab, dayMs, hourMs } from "../lab/ageing/ageing-lab.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { PingStream } from "../lab/ping-stream.ts";
import type { Member } from "../lab/test-cluster.ts";

const poll = { interval: 1000, timeout: 60_000 };
/** Less than the third of its life that a node's certificate has left when it becomes due. */
const healthyStepMs = 7 * hourMs;
const outageMs = 30 * dayMs;
/** The warning begins at 90 days. */
const authorityLeftMs = 110 * dayMs;
let fabrics: AgedFabrics;
let lab: AgeingLab;

const named = (...names: readonly string[]) => fabrics.hosts.filter(({ name }) => names.includes(name));
const others = (hosts: readonly Host[]) => fabrics.hosts.filter((host) => !hosts.includes(host));
const onEach = (hosts: readonly Host[], act: (host: Host) => Promise<void>) => Promise.all(hosts.map(act));
const isOfAuthority = (problem: string) => problem.includes("certificate authority");

async function rotate(server: Host): Promise<void> {
  server.run(server.heddle("ca", "rotate"), { env: server.token ? { HEDDLE_TOKEN: server.token } : {} });
  const isOver = () => askApi<{ step: string }>(server, "authority").step === "steady";
  await waitFor(`the rotation on ${server.name}`, isOver, 120_000);
}

beforeAll(async () => {
  fabrics = await AgedFabrics.open(3650 * dayMs - authorityLeftMs);
  lab = fabrics.lab;
  await fabrics.well("at the start");
}, 300_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(fabrics.logs())));
afterAll(() => fabrics?.dispose(), 60_000);

test("a week passes, and half of all stream ids, without a failed request, stream, lock or packet", async () => {
  const [near, far] = fabrics.members as [Member, Member];
  const program = join(import.meta.dirname, "../lab/ageing/steady-client.ts");
  const clients = named("n1", "s2", "h2").map((host) => {
    const access = host === fabrics.h2 ? [""] : [fabrics.cluster.fabric.adminToken, "dc2"];
    const kinds = ["write", "read", "query", "event", "lock", ...(host === fabrics.h2 ? [] : ["link"])];
    return { kinds, running: host.start([process.execPath, program, host.name, ...access]) };
  });
  const failures = () => clients.flatMap(({ running }) => running.stdout.match(/^failed.*/gm) ?? []);
  const allSucceed = async () => {
    const seen = clients.map(({ running }) => running.stdout.length);
    const missing = () =>
      clients.flatMap(({ kinds, running }, index) =>
        kinds.filter((kind) => !running.stdout.includes(`ok ${kind}`, seen[index])),
      );
    await expect.poll(() => [...failures(), ...missing()], poll).toEqual([]);
  };
  const pings = new PingStream("the encrypted network", near.container, far.ipv4);
  const connections = () => fabrics.logs().match(/"msg":"(?:dis)?connected"/g)?.length;
  const socketsOf = (host: Host): readonly string[] => {
    const filter = ["state", "established", "dst", `${fabrics.h1.address}:8502`];
    return host.run(["ss", "-Htn", ...filter]).match(/[\d.]+:\d+(?= +[\d.]+:8502)/g) ?? [];
  };
  await allSucceed();
  const before = connections();
  const ofLinks = fabrics.cluster.fabric.servers.map((host) => [host, socketsOf(host)] as const);
  for (let hours = 0; hours < 7 * 24; hours += healthyStepMs / hourMs) {
    await lab.move(fabrics.hosts, { wallMs: healthyStepMs });
    await expect.poll(() => fabrics.unfitCertificates(healthyStepMs + hourMs / 2), poll).toEqual([]);
    await lab.move(fabrics.hosts, { timersMs: healthyStepMs, wears: hours % 70 === 35 ? 1 : 0 });
    const losses = fabrics.logs().match(/.*"msg":"disconnected".*/g) ?? [];
    expect(failures(), [`before hour ${hours + 7}`, ...losses.slice(-3)].join("\n")).toEqual([]);
  }
  await allSucceed();
  await pings.flows();
  expect({ lost: pings.lost, connections: connections() }).toEqual({ lost: 0, connections: before });
  // The first connection keeps the session and the stream. The second one has been replaced and closed.
  await expect.poll(() => socketsOf(fabrics.h2), poll).toHaveLength(2);
  for (const [host, first] of ofLinks)
    expect(socketsOf(host).filter((socket) => first.includes(socket))).toHaveLength(1);
  await pings.stop();
  for (const { running } of clients) await running.killHard();
  await fabrics.well("after a week");
}, 600_000);

test("a server accepts a node's certificate only within its life", async () => {
  const { h1, h2 } = fabrics;
  const copy = join(h2.dataDir, "..", "copy.json");
  const isServed = () => fabrics.handshakes(h2, [`${h1.address}:8502`], copy)[0]?.isServed;
  copyFileSync(fabrics.identityFile(h2), copy);
  expect(isServed()).toBe(true);
  await lab.move([h1], { wallMs: -2 * dayMs });
  expect(isServed()).toBe(false);
  await lab.move([h1], { wallMs: 4 * dayMs });
  expect(isServed()).toBe(false);
  await lab.move([h1], { wallMs: -2 * dayMs });
  await fabrics.well("after the correction");
}, 120_000);

test("the status warns months before the authority ends, and its fix is all that a person must do", async () => {
  const { h1 } = fabrics;
  await lab.move(fabrics.hosts, { wallMs: outageMs, timersMs: outageMs });
  await fabrics.well("a month later", isOfAuthority);
  expect(askApi<FabricStatus>(h1, "status/fabric").problems).toMatchObject([
    {
      summary: expect.stringMatching(/authority expires in [78]\d days/),
      fix: expect.stringContaining("heddle ca rotate"),
    },
  ]);
  await rotate(h1);
  await fabrics.well("after the rotation");
}, 300_000);

function hasNoticed(host: Host): boolean {
  if (JSON.stringify(askApi(host, "status")).includes("certificate-invalid")) return true;
  const [shown] = fabrics.handshakes(host, [`${host.address}:8501`]);
  return Math.abs((shown?.fromMs ?? 0) - lab.wallMs(host)) < dayMs;
}

async function noticed(hosts: readonly Host[]): Promise<void> {
  for (const host of hosts)
    await waitFor(`${host.name} to have certificates for the wrong time, or a status that says so`, () =>
      hasNoticed(host),
    );
}

// The two fabrics take their turns together. These months also pass the end of the first authority.
describe.each([
  ["a server of each fabric", ["s1", "h1"]],
  ["the nodes", ["n1", "h2"]],
  ["all machines", ["s1", "s2", "s3", "n1", "h1", "h2"]],
])("%s", { timeout: 240_000 }, (_, names) => {
  const passElsewhere = () => lab.move(others(named(...names)), { wallMs: outageMs, timersMs: outageMs });

  test.each([
    ["20 days ahead", 20 * dayMs],
    ["three years behind", -1095 * dayMs],
  ])("recover from a clock that is %s", async (_, wallMs) => {
    const hosts = named(...names);
    await lab.move(hosts, { wallMs });
    await noticed(hosts);
    if (hosts.length === fabrics.hosts.length)
      await expect.poll(() => fabrics.unfitCertificates(0), poll).toEqual([]);
    await lab.move(hosts, { wallMs: -wallMs });
    await fabrics.well("after the correction");
  });

  test("recover from a suspend of 30 days", async () => {
    const hosts = named(...names);
    for (const host of hosts) fabrics.signal(host, "SIGSTOP");
    await Promise.all([lab.move(hosts, { wallMs: outageMs, uptimeMs: outageMs }), passElsewhere()]);
    for (const host of hosts) fabrics.signal(host, "SIGCONT");
    await fabrics.well("after the suspend");
  });

  test("recover from 30 days without a network", async () => {
    const hosts = named(...names);
    const repairs = hosts.map((host) => lab.cutOff(host));
    const passed = { wallMs: outageMs, uptimeMs: outageMs, timersMs: outageMs };
    await Promise.all([lab.move(hosts, passed), passElsewhere()]);
    for (const repair of repairs) repair();
    await fabrics.well("after the outage");
  });

  test("recover from 30 days without power, and a start with a clock that is two hours ahead", async () => {
    const hosts = named(...names);
    await onEach(hosts, (host) => fabrics.switchOff(host));
    await Promise.all([lab.move(hosts, { wallMs: outageMs + 2 * hourMs }), passElsewhere()]);
    await onEach(hosts, (host) => fabrics.switchOn(host));
    await lab.move(hosts, { wallMs: -2 * hourMs });
    await fabrics.well("after the start");
  });
});

describe("two faults at once", { timeout: 240_000 }, () => {
  test("a server of each fabric recovers from a clock that is 20 days ahead, and the nodes from one that is three years behind", async () => {
    const servers = named("s1", "h1");
    const nodes = named("n1", "h2");
    const move = (sign: 1 | -1) =>
      Promise.all([
        lab.move(servers, { wallMs: sign * 20 * dayMs }),
        lab.move(nodes, { wallMs: sign * -1095 * dayMs }),
      ]);
    await move(1);
    await noticed([...servers, ...nodes]);
    await move(-1);
    await fabrics.well("after the correction");
  });

  test("a server of each fabric recovers from a suspend of 30 days, and the nodes from 30 days without a network", async () => {
    const servers = named("s1", "h1");
    const nodes = named("n1", "h2");
    const repairs = nodes.map((host) => lab.cutOff(host));
    for (const host of servers) fabrics.signal(host, "SIGSTOP");
    await Promise.all([
      lab.move(servers, { wallMs: outageMs, uptimeMs: outageMs }),
      lab.move(nodes, { wallMs: outageMs, uptimeMs: outageMs, timersMs: outageMs }),
      lab.move(named("s2", "s3"), { wallMs: outageMs, timersMs: outageMs }),
    ]);
    for (const host of servers) fabrics.signal(host, "SIGCONT");
    for (const repair of repairs) repair();
    await fabrics.well("after the outage");
  });
});

test("the rest of ten years passes in long steps, and needs only the rotations that the status asks for", async () => {
  const pass = (ms: number) => lab.move(fabrics.hosts, { wallMs: ms, timersMs: ms });
  // The production fabric's authority then has 30 days left, and that of dc2 up to 67.
  const stepMs = (Date.now() + 3620 * dayMs - lab.wallMs(fabrics.h1)) / 2;
  await pass(stepMs);
  await fabrics.well("after five years");
  await pass(stepMs);
  await fabrics.well("in the tenth year", isOfAuthority);
  expect(fabrics.problems().filter(isOfAuthority)).toHaveLength(2);
  await onEach(named("s1", "h1"), rotate);
  await pass(365 * dayMs);
  await fabrics.well("after the end of the authorities");
}, 400_000);
