import { afterEach, expect, test } from "vitest";
import { FabricError } from "../../../base/errors/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { addressLimits } from "../../process/limits.ts";
import { AgentQuestions } from "./agent-questions.ts";

const clock = new ManualClock();
const wanted: string[] = [];
const running: AgentQuestions[] = [];

afterEach(() => {
  for (const each of running.splice(0)) each.close();
});

function server(store: MemoryStore | undefined, agents: Readonly<Record<string, () => Promise<string>>>) {
  const absent = new FabricError("CONTROL_NODE_UNREACHED", "absent", { details: { reason: "absent" } });
  const askHere = (node: string) => agents[node]?.() ?? Promise.reject(absent);
  const questions = new AgentQuestions({
    store,
    clock,
    askHere,
    isLive: (node) => node !== "dead",
    onEmptyBlocksWanted: ({ network }) => wanted.push(network),
  });
  void questions.serve();
  running.push(questions);
  return questions;
}

const never = () => new Promise<string>(() => undefined);

test("ask() reaches the agents of other servers, and leaves no key behind", async () => {
  const store = new MemoryStore({ clock });
  const older = () => Promise.reject(new FabricError("CONTROL_PROTOCOL", "another format"));
  server(store, { n2: async () => "2", n3: older });
  const replies = await server(store, { n1: async () => "1" }).ask(["n1", "n2", "n3"], "{}");
  expect([...replies.values()]).toEqual([
    { json: "1" },
    { json: "2" },
    { reason: expect.stringContaining("earlier release") },
  ]);
  await expect.poll(async () => (await store.range("")).items).toEqual([]);
});

test("ask() writes nothing if this server has every session", async () => {
  const store = new MemoryStore({ clock });
  const { revision } = await store.range("");
  await server(store, { n1: async () => "1" }).ask(["n1"], "{}");
  expect((await store.range("")).revision).toBe(revision);
});

test("silent agents cost only their own answers", async () => {
  const store = new MemoryStore({ clock });
  server(store, { n2: async () => "2" });
  const asking = server(store, { n1: never }).ask(["n1", "n2", "n3"], "{}");
  await expect.poll(async () => (await store.range("questions/answered/")).items).toHaveLength(1);
  await clock.advance(addressLimits.answerWaitMs);
  const late = { reason: expect.stringContaining("did not answer in time") };
  expect([...(await asking).values()]).toEqual([late, { json: "2" }, late]);
  await expect.poll(async () => (await store.range("")).items).toEqual([]);
});

test("a request for empty blocks reaches each other server once", async () => {
  const store = new MemoryStore({ clock });
  const first = server(store, {});
  server(store, {});
  server(store, {});
  await store.range("");
  await first.wantEmptyBlocks({ network: "shop", deleting: false });
  await expect.poll(() => wanted).toEqual(["shop", "shop"]);
});

test("the only server knows at once that an agent is not connected", async () => {
  const replies = await server(undefined, {}).ask(["n1"], "{}");
  expect(replies.get("n1")).toEqual({ reason: expect.stringContaining("not connected") });
});

test("one of several servers knows that at once for a node that is down", async () => {
  const asking = server(new MemoryStore({ clock }), {}).askOne("dead", "{}");
  await expect(asking).rejects.toThrow('ask node "dead": its agent is not connected; start the agent');
});

test("ask() refuses more than lookupsMax look-ups at a time", async () => {
  const questions = server(undefined, { n1: never });
  const waiting = Array.from({ length: addressLimits.lookupsMax }, () => questions.ask(["n1"], "{}"));
  await expect(questions.ask(["n1"], "{}")).rejects.toMatchObject({ code: "CONTROL_LIMIT" });
  await clock.advance(addressLimits.answerWaitMs);
  await Promise.all(waiting);
  expect(await questions.ask([], "{}")).toEqual(new Map());
});

test("ask() waits for a slow agent as long as its caller allows", async () => {
  const { answerWaitMs } = addressLimits;
  const slow = () => clock.sleep(2 * answerWaitMs).then(() => "late");
  const asking = server(undefined, { n1: slow }).ask(["n1"], "{}", 3 * answerWaitMs);
  await clock.advance(2 * answerWaitMs);
  expect((await asking).get("n1")).toEqual({ json: "late" });
});
