/** How a connection judges the silence of its server. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import type { Clock } from "../../base/clock/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { controlClientLimits } from "../limits.ts";
import {
  HelloSchema,
  ReportSchema,
  type ServerMessage,
  ServerMessageSchema,
} from "../proto/gen/fabric_pb.ts";
import type { Channel, SessionCall } from "./channel.ts";
import { Connection } from "./connection.ts";
import { SilenceTimeout } from "./silence-timeout.ts";

async function welcomed(
  silenceTimeoutMs: (intervalMs: number, deadAfterMs: number) => number,
  deadAfterMs = 6000,
) {
  const clock = new ManualClock();
  let stalledUntilMs = 0;
  const stalling: Clock = {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
    setTimer(delayMs, callback) {
      let timer = clock.setTimer(delayMs, () => {
        const leftMs = stalledUntilMs - clock.monotonicMs();
        if (leftMs > 0) timer = clock.setTimer(leftMs, callback);
        else callback();
      });
      return { cancel: () => timer.cancel() };
    },
  };
  /** Delays all timers of the connection until this time, as a busy process does. */
  const stallUntil = (atMs: number) => {
    stalledUntilMs = atMs;
  };
  const value = { heartbeatIntervalMs: 250, deadAfterMs };
  const welcome = create(ServerMessageSchema, { kind: { case: "welcome", value } });
  const nothing = () => undefined;
  let receive: (message: ServerMessage) => void = nothing;
  const server = { heartbeats: 0, answers: false };
  const session: SessionCall = {
    read(reader) {
      receive = (message) => reader.message(message);
      receive(welcome);
    },
    write({ kind }) {
      if (kind.case !== "heartbeat") return;
      server.heartbeats += 1;
      if (server.answers) clock.setTimer(1, () => answer(kind.value.sequence));
    },
    end: nothing,
    cancel: nothing,
    isCongested: false,
  };
  let onData = (): void => undefined;
  const channel: Partial<Channel> = {
    reached: async () => undefined,
    session: () => session,
    close: nothing,
    onData: (listener) => {
      onData = listener;
    },
  };
  const events = { onMessage: nothing, onLost: nothing, silenceTimeoutMs };
  const connection = new Connection("server:8502", channel as Channel, stalling, controlClientLimits, events);
  await connection.open(create(HelloSchema));
  const answer = (sequence: bigint) =>
    receive(create(ServerMessageSchema, { kind: { case: "heartbeat", value: { sequence } } }));
  return { clock, connection, server, answer, stallUntil, receiveData: () => onData() };
}

test("a connection is lost after its silence timeout, unless parts of a message arrive", async () => {
  const { clock, connection, receiveData } = await welcomed(() => 750);
  await clock.advance(500);
  receiveData();
  await clock.advance(700);
  expect(connection.lost).toBeUndefined();
  await clock.advance(100);
  expect(connection.lost?.code).toBe("CONTROL_TIMEOUT");
});

/** Returns the connection of an agent that knows another server, just after the answer to a heartbeat. */
async function idle(deadAfterMs?: number) {
  const timeout = new SilenceTimeout(controlClientLimits, () => true);
  const { clock, connection, server } = await welcomed((...times) => timeout.ms(...times), deadAfterMs);
  server.answers = true;
  await clock.advance(2510);
  server.heartbeats = 0;
  const use = () => connection.send({ case: "report", value: create(ReportSchema) });
  return { clock, connection, server, use };
}

test("an idle agent sends one heartbeat per second, and leaves a silent server after 1.5 s", async () => {
  const { clock, connection, server } = await idle();
  await clock.advance(10_000);
  expect(server.heartbeats).toBe(10);
  server.answers = false;
  await clock.advance(1450);
  expect(connection.lost).toBeUndefined();
  await clock.advance(50);
  expect(connection.isSilent).toBe(true);
});

test("an idle agent keeps the interval of a server that waits only briefly", async () => {
  const { clock, server } = await idle(1500);
  await clock.advance(10_000);
  expect(server.heartbeats).toBe(40);
});

test("an agent in use sends four heartbeats per second, whatever the number of its requests", async () => {
  const { clock, server, use } = await idle();
  for (let request = 0; request < 199; request++) {
    use();
    await clock.advance(10);
  }
  expect(server.heartbeats).toBe(8);
});

test.each([0, 600, 1400])(
  "a request of an idle agent waits 0.75 s for a server that went silent %i ms before",
  async (beforeMs) => {
    const { clock, connection, server, use } = await idle();
    server.answers = false;
    await clock.advance(beforeMs);
    use();
    await clock.advance(700);
    use();
    expect(connection.lost).toBeUndefined();
    await clock.advance(51);
    expect(connection.isSilent).toBe(true);
  },
);

test("a timeout that grows during the session applies at once", async () => {
  let timeoutMs = 750;
  const { clock, connection } = await welcomed(() => timeoutMs);
  timeoutMs = 6000;
  await clock.advance(5900);
  expect(connection.lost).toBeUndefined();
  await clock.advance(200);
  expect(connection.isSilent).toBe(true);
});

test("the time by which the agent delayed its own heartbeat is not the server's silence", async () => {
  const { clock, connection, stallUntil } = await welcomed(() => 750);
  // The heartbeat of 250 ms leaves at 740 ms, and the server has the usual 500 ms to answer it.
  stallUntil(740);
  await clock.advance(1230);
  expect(connection.lost).toBeUndefined();
  await clock.advance(20);
  expect(connection.isSilent).toBe(true);
});

test("an answer that is unread when the timeout expires keeps the connection", async () => {
  const { clock, connection, stallUntil, receiveData } = await welcomed(() => 750);
  await clock.advance(300);
  stallUntil(800);
  await clock.advance(460);
  // Runs after the timers that the stall has delayed, as the reading of sockets does.
  clock.setTimer(40, receiveData);
  await clock.advance(500);
  expect(connection.lost).toBeUndefined();
});

test("a timeout that shrinks applies from the next heartbeat on", async () => {
  let timeoutMs = 6000;
  const { clock, connection, answer } = await welcomed(() => timeoutMs);
  timeoutMs = 750;
  answer(1n);
  await clock.advance(700);
  expect(connection.lost).toBeUndefined();
  await clock.advance(100);
  expect(connection.isSilent).toBe(true);
});

test("a round trip that shrinks shortens the timeout at once", async () => {
  const { clock, connection, answer } = await welcomed(() => 6000);
  // Heartbeat n leaves at (n - 1) × 250 ms, and is answered 500 ms later. The timeout becomes 14 s.
  await clock.advance(250);
  for (let sequence = 1n; sequence <= 24n; sequence++) {
    await clock.advance(250);
    answer(sequence);
  }
  answer(26n);
  await clock.advance(5900);
  expect(connection.lost).toBeUndefined();
  await clock.advance(200);
  expect(connection.isSilent).toBe(true);
});
