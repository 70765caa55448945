/** Queries wait for the names of starting containers, and for nothing else. */
import { describe, expect, test } from "vitest";
import { type Ip, parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import type { AddressUse } from "../../process/address-messages.ts";
import { AddressUses } from "./address-uses.ts";
import { FabricContainers, startingLimits } from "./fabric-containers.ts";

const ip = parseIp("10.1.0.5");
const { nameWaitMs, waitingPerNetworkMax } = startingLimits;

function setUp(answer: () => Promise<Record<string, AddressUse>> = async () => ({}), node = "h1") {
  const clock = new ManualClock();
  const state = { starting: [] as Ip[], isNamed: false, questions: 0 };
  const uses = new AddressUses(async () => {
    state.questions++;
    return JSON.stringify(await answer());
  }, clock);
  const containers = new FabricContainers({
    node,
    clock,
    views: {
      holders: () => [],
      starting: () => state.starting,
      reverse: () => (state.isNamed ? [{ kind: "container", name: "db.shop", datacenter: "dc1" }] : []),
    },
    hostOf: (each) => (each.startsWith("10.1.") ? { node: "h2", zone: "z", network: "shop" } : undefined),
    useOf: (node, each) => uses.of(node, each),
  });
  /** Returns a function that lets time pass, and returns the outcome so far. */
  const watch = (work: Promise<unknown>) => {
    let outcome: unknown = "waiting";
    work.then(
      (value) => (outcome = value),
      (error: FabricError) => (outcome = error.code),
    );
    return async (ms: number) => {
      await clock.advance(0);
      await clock.advance(ms);
      return outcome;
    };
  };
  const lookUp = (name: string, network = "shop") =>
    watch(containers.whileStarting(name, [network], async () => (state.isNamed ? [ip] : [])));
  return { state, containers, watch, lookUp, inUse: (asked = ip) => watch(containers.isInUse(asked, false)) };
}

const failing = (reason: string) => () =>
  Promise.reject(new FabricError("CONTROL_NODE_UNREACHED", "ask node: no", { details: { reason } }));

describe("isInUse()", () => {
  test("waits for the name of an address that its node has given out", async () => {
    const { state, inUse } = setUp(async () => ({ [ip]: "named" }));
    const outcomeAfter = inUse();
    expect(await outcomeAfter(1900)).toBe("waiting");
    state.isNamed = true;
    expect(await outcomeAfter(20)).toBe(true);
  });

  test("does not deny an address whose name never comes", async () => {
    expect(await setUp(async () => ({ [ip]: "named" })).inUse()(nameWaitMs)).toBe(true);
  });

  test("does not wait for an unused address, or for a container without a name", async () => {
    expect(await setUp().inUse()(0)).toBe(false);
    expect(await setUp(async () => ({ [ip]: "nameless" })).inUse()(0)).toBe(true);
  });

  test("asks nobody about an address that no node holds", async () => {
    const { state, inUse } = setUp();
    expect([await inUse(parseIp("10.2.0.1"))(0), state.questions]).toEqual([false, 0]);
  });

  test("sends at most 100 questions per second, however many clients ask", async () => {
    const { state, inUse } = setUp();
    for (let ms = 0; ms < 200; ms++) await inUse(parseIp(`10.1.1.${ms}`))(1);
    expect(state.questions).toBeLessThanOrEqual(22);
  });

  test("fails if the node is unreachable or silent, because the address may be in use", async () => {
    expect(await setUp(failing("disconnected")).inUse()(0)).toBe("CONTROL_NODE_UNREACHED");
    expect(await setUp(() => new Promise(() => {})).inUse()(nameWaitMs)).toBe("DAEMON_NAME_UNAVAILABLE");
  });

  test("relies on the catalog if the node cannot be asked", async () => {
    const { state, inUse } = setUp(failing("tenant"));
    expect(await inUse()(0)).toBe(false);
    state.starting = [ip];
    expect(await inUse()(nameWaitMs)).toBe(true);
  });

  test("asks again if the node has too many questions", async () => {
    const answers = [Promise.reject(new FabricError("CONTROL_LIMIT", "ask node: too many"))];
    expect(await setUp(() => answers.pop() ?? Promise.resolve({ [ip]: "nameless" })).inUse()(100)).toBe(true);
  });
});

describe("whileStarting()", () => {
  test("returns the name of a starting container when it arrives", async () => {
    const { state, lookUp } = setUp();
    state.starting = [ip];
    const outcomeAfter = lookUp("db");
    expect(await outcomeAfter(1900)).toBe("waiting");
    state.isNamed = true;
    expect(await outcomeAfter(20)).toEqual([ip]);
  });

  test("does not wait without a starting container, nor for one that starts later", async () => {
    const { state, lookUp } = setUp();
    expect(await lookUp("db")(0)).toEqual([]);
    state.starting = [ip];
    const outcomeAfter = lookUp("db");
    await outcomeAfter(100);
    state.starting = [parseIp("10.1.0.6")];
    expect(await outcomeAfter(20)).toEqual([]);
  });

  test.each([
    [true, []],
    [false, "waiting"],
  ])("waits only for a name that does not exist outside (%s)", async (isForeign, outcome) => {
    const { state, containers, watch } = setUp();
    state.starting = [ip];
    const found = containers.whileStarting(
      "nas",
      ["shop"],
      async () => [],
      async () => isForeign,
    );
    expect(await watch(found)(20)).toEqual(outcome);
  });

  test("fails for a short ID if a start hangs, and leaves other names to the upstream servers", async () => {
    const { state, lookUp } = setUp();
    state.starting = [ip];
    expect(await lookUp("3f2a90c1d2e4")(nameWaitMs)).toBe("DAEMON_NAME_UNAVAILABLE");
    expect(await lookUp("printer")(nameWaitMs)).toEqual([]);
  });

  test("leaves room for other networks when the queries of one fill their share", async () => {
    const { state, lookUp } = setUp();
    state.starting = [ip];
    for (let n = 0; n < waitingPerNetworkMax; n++) lookUp(`n${n}`);
    expect([await lookUp("db")(0), await lookUp("db", "other")(0)]).toEqual([[], "waiting"]);
  });
});

test.each([
  ["h1", undefined],
  ["h2", "waiting"],
])("localStarts() on %s waits only for that node's containers", async (node, outcome) => {
  const { state, containers, watch } = setUp(undefined, node);
  state.starting = [ip];
  expect(await watch(containers.localStarts("shop"))(100)).toBe(outcome);
});
