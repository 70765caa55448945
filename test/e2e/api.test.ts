/** The HTTP API through agents of two hosts that both forward to the server: one store, seen from anywhere. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { launchBrowser, visit } from "../lab/browser.ts";
import { waitFor } from "../lab/command.ts";
import type { Seen } from "../lab/consul-client.ts";
import type { Host } from "../lab/host.ts";
import { type HttpAnswer, TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;
let h2: Host;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
});
afterAll(() => cluster?.dispose());

/** A request that may take its time, and whether it was answered. */
function pending(answer: Promise<HttpAnswer>): {
  readonly answer: Promise<HttpAnswer>;
  readonly done: () => boolean;
} {
  let done = false;
  const watched = answer.finally(() => {
    done = true;
  });
  return { answer: watched, done: () => done };
}

async function indexOf(path: string): Promise<string> {
  const { headers } = await cluster.http(h2, "GET", path);
  return headers["x-consul-index"] ?? "";
}

/** Makes unrelated writes and waits until the other host sees them. */
async function writeUnrelated(): Promise<void> {
  await cluster.http(h1, "PUT", "/v1/kv/unrelated", "x");
  await cluster.registered(h1, { ID: "unrelated", Name: "unrelated", Port: 1 });
  await waitFor("the unrelated writes on h2", async () => {
    const [key, service] = await Promise.all([
      cluster.http(h2, "GET", "/v1/kv/unrelated?raw"),
      cluster.http(h2, "GET", "/v1/catalog/service/unrelated"),
    ]);
    return (key.body === "x" && service.body.includes("unrelated")) || undefined;
  });
}

describe("a blocking query on one host", () => {
  test.each([
    ["a key", "/v1/kv/app/mode", () => cluster.http(h1, "PUT", "/v1/kv/app/mode", "fast")],
    [
      "a service's health",
      "/v1/health/service/app",
      () => cluster.registered(h1, { ID: "app", Name: "app", Port: 80 }),
    ],
    ["a prefix", "/v1/kv/conf/?recurse", () => cluster.http(h1, "PUT", "/v1/kv/conf/deep/key", "new")],
  ])("for %s wakes by a write on the other, and by no other write", async (_, path, write) => {
    const sign = path.includes("?") ? "&" : "?";
    const before = await indexOf(path);
    // The wait is longer than the test, so only the write can end it.
    const query = pending(cluster.http(h2, "GET", `${path}${sign}index=${before}&wait=10m`));
    await writeUnrelated();
    expect(query.done()).toBe(false);
    await write();
    const { status, headers } = await query.answer;
    expect(status).toBe(200);
    expect(Number(headers["x-consul-index"])).toBeGreaterThan(Number(before));
  });

  test("times out after its wait time when nothing changes", async () => {
    const before = await indexOf("/v1/kv/app/mode");
    const { status, headers } = await cluster.http(h2, "GET", `/v1/kv/app/mode?index=${before}&wait=100ms`);
    expect({ status, index: headers["x-consul-index"] }).toEqual({ status: 200, index: before });
  });
});

describe("keys", () => {
  test("written on one host are read on the other at once, bytes and all", async () => {
    for (let i = 0; i < 10; i++) {
      await cluster.http(h1, "PUT", "/v1/kv/order", `${i}`);
      expect((await cluster.http(h2, "GET", "/v1/kv/order?raw")).body).toBe(`${i}`);
    }
  });

  test("change only at the expected index, from any host", async () => {
    await cluster.http(h1, "PUT", "/v1/kv/cas", "one");
    const [{ ModifyIndex = 0 } = {}] = JSON.parse((await cluster.http(h2, "GET", "/v1/kv/cas")).body) as {
      ModifyIndex?: number;
    }[];
    expect((await cluster.http(h2, "PUT", `/v1/kv/cas?cas=${ModifyIndex}`, "two")).body).toBe("true");
    expect((await cluster.http(h1, "PUT", `/v1/kv/cas?cas=${ModifyIndex}`, "three")).body).toBe("false");
    expect((await cluster.http(h1, "GET", "/v1/kv/cas?raw")).body).toBe("two");
  });

  test("that do not exist return 404 with an index, and a bad request returns 400 with a message", async () => {
    const { status, headers, body } = await cluster.http(h2, "GET", "/v1/kv/nothing");
    expect({ status, body }).toEqual({ status: 404, body: "" });
    expect(Number(headers["x-consul-index"])).toBeGreaterThan(0);
    expect(await cluster.http(h2, "GET", "/v1/kv/order?index=soon")).toMatchObject({
      status: 400,
      body: expect.stringContaining("index"),
    });
  });
});

describe("the catalog", () => {
  test("is the same from every host, and /v1/agent is the host's own", async () => {
    await cluster.registered(h1, { ID: "own-1", Name: "own", Port: 1 });
    await cluster.registered(h2, { ID: "own-2", Name: "own", Port: 2 });
    await waitFor("both instances on both hosts", async () => {
      const answers = await Promise.all(
        [h1, h2].map((host) => cluster.http(host, "GET", "/v1/catalog/service/own")),
      );
      const [first, second] = answers.map(({ body }) => body);
      return (first === second && JSON.parse(first ?? "[]").length === 2) || undefined;
    });
    const agents = await Promise.all(
      [h1, h2].map((host) => cluster.http(host, "GET", "/v1/agent/service/own-1")),
    );
    expect(agents.map(({ status }) => status)).toEqual([200, 404]);
  });
});

describe("sessions", () => {
  const session = async (host: Host, body: object): Promise<string> => {
    const answer = await cluster.http(host, "PUT", "/v1/session/create", body);
    expect(answer.status, answer.body).toBe(200);
    return (JSON.parse(answer.body) as { ID: string }).ID;
  };
  const acquire = async (host: Host, id: string) =>
    (await cluster.http(host, "PUT", `/v1/kv/leader?acquire=${id}`, id)).body;

  test("belong to the host that created them; one holds a key, and its end wakes the other host", async () => {
    const first = await session(h1, { LockDelay: "0s", Behavior: "delete" });
    const second = await session(h2, { TTL: "1h" });
    const { body } = await cluster.http(h1, "GET", "/v1/session/node/h2");
    expect((JSON.parse(body) as { ID: string }[]).map(({ ID }) => ID)).toEqual([second]);
    expect([await acquire(h1, first), await acquire(h2, second)]).toEqual(["true", "false"]);
    const poll = pending(
      cluster.http(h2, "GET", `/v1/kv/leader?index=${await indexOf("/v1/kv/leader")}&wait=10m`),
    );
    await writeUnrelated();
    expect(poll.done()).toBe(false);
    await cluster.http(h1, "PUT", `/v1/session/destroy/${first}`);
    expect((await poll.answer).status).toBe(404);
    expect(await acquire(h2, second)).toBe("true");
  });
});

describe("Consul's client from npm", () => {
  test("finds everything as it expects it, on an agent", () => {
    const program = join(import.meta.dirname, "../lab/consul-client.ts");
    expect(JSON.parse(h2.run([process.execPath, program])) as Seen).toEqual({
      missing: "nothing",
      value: "hello",
      keys: ["npm/greeting"],
      staleCas: false,
      service: { name: "npm", passing: 1 },
      watched: ["hello", "changed"],
      leader: expect.stringMatching(/:\d+$/),
      members: ["h1", "h2"],
    });
  });
});

test("the web page of one host shows a service of the other as it appears, with its check's output as text", async () => {
  await using browser = await launchBrowser(h2);
  const { page, errors } = await visit(browser, "http://127.0.0.1:8500/#/services/shown");
  await page.getByText("This service has no instances.").waitFor();
  await cluster.registered(h1, { Name: "shown", Check: { CheckID: "shown", TTL: "1h" } });
  await cluster.http(h1, "PUT", "/v1/agent/check/update/shown", {
    Status: "critical",
    Output: "<b>disk full</b>",
  });
  await page.getByText("<b>disk full</b>").waitFor();
  expect(errors).toEqual([]);
});
