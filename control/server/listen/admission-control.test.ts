import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { AdmissionControl } from "./admission-control.ts";

class FakeSocket extends EventEmitter {
  readonly remoteAddress = "192.0.2.1";
  readonly remotePort: number;
  destroyed = false;
  constructor(port: number) {
    super();
    this.remotePort = port;
  }
  get peer(): string {
    return `${this.remoteAddress}:${this.remotePort}`;
  }
  resume(): void {}
  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.emit("close");
  }
}

function fixture() {
  const clock = new ManualClock();
  const admission = new AdmissionControl({
    clock,
    enteringMax: 2,
    waitingMax: 3,
    waitMaxMs: 1000,
    passMaxMs: 500,
  });
  const inside: number[] = [];
  const connect = (port: number) => {
    const socket = new FakeSocket(port);
    admission.arrive(socket as unknown as Socket, () => inside.push(port));
    return socket;
  };
  return { clock, admission, inside, connect };
}

test("admits up to the limit; others follow in order of arrival after a welcome, a close or a timeout", async () => {
  const { clock, admission, inside, connect } = fixture();
  const sockets = [1, 2, 3, 4, 5].map(connect);
  expect(inside).toEqual([1, 2]);
  admission.passed(sockets[1]?.peer ?? "");
  expect(inside).toEqual([1, 2, 3]);
  sockets[0]?.destroy();
  expect(inside).toEqual([1, 2, 3, 4]);
  await clock.advance(500);
  expect(inside).toEqual([1, 2, 3, 4, 5]);
  expect(admission.status()).toEqual({ entering: 1, waiting: 0, turnedAway: 0 });
});

test("skips closed connections, and closes those queued too long or beyond the queue limit", async () => {
  const { clock, admission, inside, connect } = fixture();
  const [first, second, gone] = [1, 2, 3].map(connect);
  gone?.destroy();
  admission.passed(first?.peer ?? "");
  expect([inside, admission.status().entering]).toEqual([[1, 2], 1]);
  connect(4);
  for (const port of [5, 6, 7]) connect(port);
  expect(connect(8).destroyed).toBe(true);
  await clock.advance(400);
  admission.passed(second?.peer ?? "");
  expect(inside).toEqual([1, 2, 4, 5]);
});

test("a connection queued longer than waitMaxMs is closed instead of admitted", async () => {
  const clock = new ManualClock();
  const admission = new AdmissionControl({
    clock,
    enteringMax: 1,
    waitingMax: 9,
    waitMaxMs: 1000,
    passMaxMs: 5000,
  });
  const first = new FakeSocket(1);
  const second = new FakeSocket(2);
  let entered = 0;
  for (const socket of [first, second]) admission.arrive(socket as unknown as Socket, () => (entered += 1));
  await clock.advance(1001);
  admission.passed(first.peer);
  expect([entered, second.destroyed, admission.status().turnedAway]).toEqual([1, true, 1]);
});

test("a connection frees its slot only once", () => {
  const { admission, inside, connect } = fixture();
  const [first] = [1, 2, 3, 4].map(connect);
  admission.passed(first?.peer ?? "");
  first?.destroy();
  admission.passed(first?.peer ?? "");
  expect(inside).toEqual([1, 2, 3]);
  admission.close();
  expect(admission.status()).toMatchObject({ entering: 0, waiting: 0 });
});
