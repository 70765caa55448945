/**
 * The fast thread. It receives up to 64 queries per call, answers those with a cached response in another call, and
 * passes the rest to the main thread. Measured on one core with dnsperf on the other, a query costs half the CPU time
 * of node:dgram, which needs a system call, a promise and an event in each direction.
 *
 * The main thread posts a step and then increments the generation. This thread compares the generation after it
 * received a batch and before it answers, and applies all posted steps first. An answer sent after a change was
 * announced is therefore never older than that change.
 */
import { type MessagePort, parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { errno, load } from "koffi";
import { systemClock } from "../../base/clock/index.ts";
import { ClientView, CookieJar } from "../serve/cookie.ts";
import { type ExemptRange, RateAdmission } from "../serve/rate-admission.ts";
import { AnswerTable } from "./answer-table.ts";
import { Batch, batchMax } from "./batch.ts";
import { CachedReplies } from "./cached-replies.ts";
import { PassedQueue } from "./passed-queue.ts";
import { applyStep } from "./table-step.ts";
import { clientAddressAt } from "./udp-socket.ts";
import {
  counter,
  sharedCounters,
  sharedWords,
  type WorkerOptions,
  type WorkerStep,
  word,
} from "./worker-options.ts";

const msgWaitforone = 0x10000;
const ebadf = 9;
/** Number of batches without trains after the kernel refused one (unsupported by the device, or path MTU too small). */
const batchesWithoutTrains = 1024;

const libc = load(null);
const recvmmsg: (fd: number, headers: Buffer, count: number, flags: number, timeout: null) => number =
  libc.func("int recvmmsg(int, void *, unsigned int, int, void *)");
const sendmmsg: (fd: number, headers: Buffer, count: number, flags: number) => number = libc.func(
  "int sendmmsg(int, void *, unsigned int, int)",
);

function run(options: WorkerOptions, port: MessagePort): void {
  const { fd, bounds, passedMax } = options;
  const words = sharedWords(options.shared);
  const counters = sharedCounters(options.shared);
  const table = new AnswerTable(bounds, options.uses);
  const replies = new CachedReplies(table, new CookieJar(options.cookies));
  const batch = new Batch(bounds.udpBytesMax, options.clientAddressBytes);
  const client = new ClientView();
  const address = clientAddressAt(options.clientAddressBytes);
  client.bytes = batch.names;
  client.length = address.length;
  let exempt: readonly ExemptRange[] = [];
  const admission = new RateAdmission(options.rate, options.seed, systemClock, () => exempt);
  const queue = new PassedQueue(passedMax, systemClock, (limited) => port.postMessage({ limited }));
  let generation = 0;
  let random = options.seed | 1;
  let singles = 0;

  const catchUp = () => {
    generation = Atomics.load(words, word.generation);
    for (let got = receiveMessageOnPort(port); got; got = receiveMessageOnPort(port)) {
      const step = got.message as WorkerStep;
      if (step.kind === "exempt") exempt = step.ranges;
      else applyStep(table, replies, step);
    }
  };

  /** Continues after a partial send. A reply that the kernel refuses is lost, as on the network. */
  const send = () => {
    for (let at = 0; at < batch.trains;) {
      const sent = sendmmsg(fd, batch.headersFrom(at), batch.trains - at, 0);
      if (sent > 0) {
        at += sent;
      } else if (batch.isLong(at)) {
        batch.uncouple(at);
        singles = batchesWithoutTrains;
        at = 0;
      } else {
        at++;
      }
    }
  };

  const answer = (count: number) => {
    const passed: [Uint8Array, Uint8Array][] = [];
    const limitedBefore = admission.slipped + admission.dropped;
    let cached = 0;
    let dropped = 0;
    client.nowSeconds = Math.floor(systemClock.wallMs() / 1000);
    if (singles > 0) singles--;
    batch.startReplies();
    for (let i = 0; i < count; i++) {
      const start = batch.messageStart(i);
      const length = batch.queryLength(i);
      client.at = batch.nameStart(i) + address.at;
      if (!replies.find(batch.messages, start, length, batch.roomBytes, client)) {
        if (length === 0) dropped++;
        else passed.push([new Uint8Array(batch.messages.subarray(start, start + length)), batch.client(i)]);
        continue;
      }
      cached++;
      const verdict = admission.judge(client, replies.foundHash, replies.foundCookieValid);
      if (verdict === "drop") continue;
      random ^= random << 13;
      random ^= random >>> 17;
      random ^= random << 5;
      const replyBytes =
        verdict === "slip"
          ? replies.writeTruncated(batch.messages, start, client)
          : replies.write(batch.messages, start, random >>> 0, client);
      batch.addReply(i, replyBytes, singles === 0);
    }
    send();
    if (cached > 0) Atomics.add(counters, counter.ready, BigInt(cached));
    if (dropped > 0) Atomics.add(counters, counter.dropped, BigInt(dropped));
    const limited = admission.slipped + admission.dropped - limitedBefore;
    if (limited > 0) Atomics.add(counters, counter.limited, BigInt(limited));
    if (passed.length > 0) pass(passed);
  };

  const pass = (queries: readonly [Uint8Array, Uint8Array][]) => {
    const taken = queue.admit(queries, Atomics.load(words, word.passed));
    Atomics.add(counters, counter.dropped, BigInt(queries.length - taken.length));
    Atomics.add(counters, counter.passed, BigInt(taken.length));
    Atomics.add(words, word.passed, taken.length);
    if (taken.length > 0) port.postMessage(taken);
  };

  // The first message reports that this thread reads the socket from now on.
  port.postMessage([]);
  while (Atomics.load(words, word.stop) === 0) {
    const count = recvmmsg(fd, batch.receiveHeaders, batchMax, msgWaitforone, null);
    if (count < 0 && errno() === ebadf) return;
    if (Atomics.load(words, word.generation) !== generation) catchUp();
    if (count > 0) answer(count);
  }
}

if (parentPort) run(workerData as WorkerOptions, parentPort);
