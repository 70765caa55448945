/** Agents answer questions of other nodes, which the servers pass on. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { TestFabric } from "../test/control/fabric.ts";
import { askOtherNode, type ControlClientOptions } from "./index.ts";
import { OtherServers } from "./server/calls/other-servers.ts";

let fabric: TestFabric;
beforeEach(() => {
  fabric = new TestFabric();
});
afterEach(() => fabric.close());

async function node(name: string, servers: readonly string[], options: Partial<ControlClientOptions> = {}) {
  const { client } = fabric.agent(servers, { node: fabric.identity(name), ...options });
  await vi.waitFor(() => expect(client.state.connected).toBe(true));
  return client;
}

const nodeUnreachable = (reason: string) =>
  expect.objectContaining({ code: "CONTROL_NODE_UNREACHED", details: expect.objectContaining({ reason }) });

test("a node asks another one through their server", async () => {
  const { address } = await fabric.server();
  const h1 = await node("h1", [address]);
  await node("h2", [address], { onQuestion: async (json) => `${json} is answered` });
  const answer = askOtherNode(h1, { target: "h2", json: "question" });
  await expect(answer).resolves.toBe("question is answered");
});

test("a server passes a question on once, and a dead server does not delay the answer", async () => {
  const others = new OtherServers("s1", undefined, fabric.clock);
  const passedOn = vi.fn<() => Promise<string>>();
  const second = await fabric.server({ askElsewhere: passedOn });
  const third = await fabric.server();
  const dead = fabric.socketAddress();
  await node("h3", [third.address], { onQuestion: async () => "here" });
  await expect.poll(() => second.registry.isLive("h3")).toBe(true);
  await expect(others.ask([[dead], [second.address], [dead, third.address]], "h3", "")).resolves.toBe("here");
  await expect(others.ask([[dead], [second.address]], "h3", "")).resolves.toBeUndefined();
  await expect(others.ask([[second.address]], "h3", "")).rejects.toEqual(nodeUnreachable("disconnected"));
  expect(passedOn).not.toHaveBeenCalled();
});

test("a server asks elsewhere only for a live node", async () => {
  const first = await fabric.server({ askElsewhere: async () => "elsewhere" });
  const h1 = await node("h1", [first.address]);
  await node("h2", [(await fabric.server()).address]);
  const ask = (target: string) => askOtherNode(h1, { target, json: "" });
  await expect.poll(() => ask("h2")).toBe("elsewhere");
  await expect(ask("h3")).rejects.toEqual(nodeUnreachable("disconnected"));
});

test("limits the number, the size and the time of questions", async () => {
  const limits = { questionsMax: 1, questionTimeoutMs: 200, questionMaxBytes: 10, answerMaxBytes: 20 };
  const { address } = await fabric.server({ limits });
  const h1 = await node("h1", [address]);
  await node("h2", [address], {
    onQuestion: (json) => (json === "long" ? Promise.resolve("x".repeat(21)) : new Promise(() => undefined)),
  });
  const ask = (json: string) => askOtherNode(h1, { target: "h2", json });
  const limit = (name: string) =>
    expect.objectContaining({ code: "CONTROL_LIMIT", details: expect.objectContaining({ limit: name }) });
  await expect(ask("more than ten")).rejects.toEqual(limit("questionMaxBytes"));
  await expect(ask("long")).rejects.toEqual(limit("answerMaxBytes"));
  const silent = expect(ask("a")).rejects.toMatchObject({ code: "CONTROL_TIMEOUT" });
  await expect(ask("b")).rejects.toEqual(limit("questionsMax"));
  await silent;
});
