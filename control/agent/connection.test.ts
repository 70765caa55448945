/** How a connection judges the silence of its server. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { controlClientLimits } from "../limits.ts";
import { HelloSchema, ServerMessageSchema } from "../proto/gen/fabric_pb.ts";
import type { Channel, SessionCall } from "./channel.ts";
import { Connection } from "./connection.ts";

async function welcomed(silenceTimeoutMs: () => number) {
  const clock = new ManualClock();
  const value = { heartbeatIntervalMs: 250, deadAfterMs: 6000 };
  const welcome = create(ServerMessageSchema, { kind: { case: "welcome", value } });
  const nothing = () => undefined;
  const session: SessionCall = {
    read: (reader) => reader.message(welcome),
    write: nothing,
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
  const connection = new Connection("server:8502", channel as Channel, clock, controlClientLimits, events);
  await connection.open(create(HelloSchema));
  return { clock, connection, receiveData: () => onData() };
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

test("a timeout that grows during the session applies at once", async () => {
  let timeoutMs = 750;
  const { clock, connection } = await welcomed(() => timeoutMs);
  timeoutMs = 6000;
  await clock.advance(5900);
  expect(connection.lost).toBeUndefined();
  await clock.advance(200);
  expect(connection.isSilent).toBe(true);
});
