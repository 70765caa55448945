/** An agent's connection and its session on a server, with a long link between them and a distant store. */
import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import { Deadlines } from "../../../base/clock/index.ts";
import { Registry, RegistryWriter } from "../../../registry/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import type { Channel, SessionCall } from "../../agent/channel.ts";
import { Connection } from "../../agent/connection.ts";
import { helloOf } from "../../agent/greeting.ts";
import { controlService } from "../../control-service.ts";
import { controlClientLimits, controlServerLimits } from "../../limits.ts";
import { ServerMessageSchema } from "../../proto/gen/fabric_pb.ts";
import { ViewHub } from "../views/view-hub.ts";
import { JoinQueue } from "./join-queue.ts";
import { Session, type SessionStream } from "./session.ts";
import { SessionTable } from "./session-table.ts";

const ignore = () => undefined;
const frameHeaderBytes = 5;

interface Conditions {
  readonly roundTripMs: number;
  /** Time of every transaction. */
  readonly storeMs?: number;
  /** True if the server has a pulse, as on a shared store. */
  readonly isHeld?: boolean;
  /** The longest round trip for which the lease of that pulse is long enough. */
  readonly allowedMs?: number;
}

async function joining({ roundTripMs, storeMs = 0, isHeld = false, allowedMs = roundTripMs }: Conditions) {
  const clock = new ManualClock();
  const fabric = new TestFabric(clock);
  const { store, pools } = fabric;
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  onTestFinished(() => registry.close());
  if (storeMs > 0) {
    const txn = store.txn.bind(store);
    vi.spyOn(store, "txn").mockImplementation((each) => clock.sleep(storeMs).then(() => txn(each)));
    vi.spyOn(registry, "contact").mockReturnValue({ following: true, lastContactMs: 0, roundTripMs: 500 });
  }
  let stalledUntilMs = 0;
  const link = { roundTripMs };
  const carry = (deliver: () => void) =>
    void clock.setTimer(Math.max(link.roundTripMs / 2, stalledUntilMs - clock.monotonicMs()), deliver);
  let agent: Parameters<SessionCall["read"]>[0] | undefined;
  const stream: Partial<SessionStream> = {
    caller: { address: "unix", certified: undefined },
    read: ignore,
    writeFrame(frame) {
      const message = controlService.session.responseDeserialize(
        Buffer.from(frame.subarray(frameHeaderBytes)),
      );
      carry(() => agent?.message(create(ServerMessageSchema, message)));
      return true;
    },
    fail: (error) => carry(() => agent?.gone(error as never)),
  };
  const limits = controlServerLimits;
  const session = new Session(stream as SessionStream, {
    server: "s",
    version: "test",
    store,
    pools,
    registry,
    clock,
    limits,
    random: Math.random,
    writer: new RegistryWriter({ store, registry, clock }),
    hub: new ViewHub([], clock, limits),
    confinementOf: () => Promise.reject(new Error("no node has a tenant")),
    table: new SessionTable(registry),
    joins: new JoinQueue(1),
    deadlines: new Deadlines(clock),
    pulse: {
      id: "p",
      holdsRecords: isHeld,
      sinceRenewalMs: 0,
      allowsFor: (ms) => ms <= allowedMs,
      noteAgent: ignore,
      release: ignore,
    },
    log: ignore,
    joined: ignore,
    gone: ignore,
  });
  const call: SessionCall = {
    read: (reader) => {
      agent = reader;
    },
    write: (message) => carry(() => session.message(message)),
    end: ignore,
    cancel: ignore,
    isCongested: false,
  };
  const channel: Partial<Channel> = {
    reached: () => clock.sleep(3 * roundTripMs),
    session: () => call,
    close: ignore,
  };
  const connect = (silenceMs: number, heartbeatIdleMs = 0) => {
    const events = { onMessage: ignore, onLost: ignore, silenceTimeoutMs: () => silenceMs };
    // By default, the agent behaves as one in use.
    const own = { ...controlClientLimits, heartbeatIdleMs };
    const connection = new Connection("s:8502", channel as Channel, clock, own, events);
    connection.open(helloOf({ node: fabric.identity("n1") }, undefined)).catch(ignore);
    return connection;
  };
  /** Holds all messages for this time, as TCP does while it repeats a lost packet. */
  const stall = async (ms: number) => {
    stalledUntilMs = clock.monotonicMs() + ms;
    await clock.advance(ms - 1);
  };
  return { clock, registry, link, connect, stall };
}

test.each([
  { roundTripMs: 2, isHeld: true, survivedMs: 400, fatalMs: 800 },
  { roundTripMs: 250, isHeld: true, survivedMs: 4000, fatalMs: 5200 },
  { roundTripMs: 250, isHeld: false, survivedMs: 2500, fatalMs: 3200 },
])(
  "at $roundTripMs ms, an agent stays for a stall of $survivedMs ms, and leaves within $fatalMs ms",
  async ({ roundTripMs, isHeld, survivedMs, fatalMs }) => {
    const { clock, connect, stall } = await joining({ roundTripMs, isHeld });
    const connection = connect(controlClientLimits.silenceMinMs);
    await clock.advance(3000);
    await stall(survivedMs);
    await clock.advance(3000);
    expect(connection.lost).toBeUndefined();
    await stall(fatalMs);
    expect(connection.isSilent).toBe(true);
  },
);

test.each([
  { what: "has not been lengthened", allowedMs: 0, slowMs: 5000 },
  { what: "would be lengthened, but it has not heard the round trip", allowedMs: 1000, slowMs: 2300 },
])(
  "an agent soon leaves a server that has become slow and then dies, if its pulse $what",
  async ({ allowedMs, slowMs }) => {
    const { clock, link, connect, stall } = await joining({ roundTripMs: 2, isHeld: true, allowedMs });
    const connection = connect(controlServerLimits.deadAfterMs / 2);
    await clock.advance(3000);
    link.roundTripMs = 100;
    await clock.advance(1000);
    link.roundTripMs = 800;
    await clock.advance(slowMs);
    expect(connection.allowanceMs).toBe(12_800);
    await stall(5500);
    expect(connection.isSilent).toBe(true);
  },
);

test("the only server keeps a distant node alive through a stall that outlasts its lease, but not for ever", async () => {
  const { clock, registry, connect, stall } = await joining({ roundTripMs: 500 });
  const connection = connect(controlServerLimits.deadAfterMs);
  await clock.advance(10_000);
  await stall(12_000);
  expect(registry.isLive("n1")).toBe(true);
  await clock.advance(5000);
  expect(connection.lost).toBeUndefined();
  await stall(controlServerLimits.liveTtlMs + 8500);
  expect(registry.isLive("n1")).toBe(false);
});

test.each([20_000, 20_800, 21_600, 22_400, 23_200, 24_000])(
  "the node of an idle agent that stops after %i ms stays alive for 6 s",
  async (idleMs) => {
    const { clock, registry, connect } = await joining({ roundTripMs: 2 });
    const connection = connect(controlServerLimits.deadAfterMs, controlClientLimits.heartbeatIdleMs);
    await clock.advance(idleMs);
    expect(connection.lost).toBeUndefined();
    await connection.close(false);
    await clock.advance(6500);
    expect(registry.isLive("n1")).toBe(true);
  },
);

test("a join at a distant store may outlast every timeout while it makes progress", async () => {
  const { clock, registry, connect } = await joining({ roundTripMs: 2, storeMs: 5000 });
  const connection = connect(controlClientLimits.silenceMinMs);
  await clock.advance(40_000);
  expect([connection.lost, registry.isLive("n1")]).toEqual([undefined, true]);
  expect(connection.allowanceMs).toBe(8000);
});
