/**
 * Asks the host's DNS for a name every 50 ms. Prints a dot per answer with the address, and a line for any other answer or
 * none. Node's resolver would not do, because it shortens its timeout to 250 ms after a few quick answers.
 *
 *   nsenter --net=… node test/lab/lookup-stream.ts NAME ADDRESS [SERVER PORT]
 *
 * With SERVER, a query may wait for any time, and counts as lost when the 100th after it is answered.
 * Each new maximum of the time until an answer goes to standard error, in milliseconds.
 */
import { createSocket } from "node:dgram";
import { decodeMessage } from "../../dns/wire/decode.ts";
import { encodeMessage } from "../../dns/wire/encode.ts";
import { emptyMessage } from "../../dns/wire/message.ts";
import { classIn, typeNumber } from "../../dns/wire/numbers.ts";

const [name = "", address = "", server, port = "8600"] = process.argv.slice(2);
const timeoutMs = 5000;
const questions = [{ name, type: typeNumber("A") ?? 1, class: classIn }];
/** The time of each query. */
const pending = new Map<number, number>();
let slowestMs = 0;
const report = (fault: string) => process.stdout.write(`${new Date().toISOString()} ${fault}\n`);

const socket = createSocket("udp4", (reply) => {
  const { id, rcode, answers } = decodeMessage(reply);
  const tookMs = Math.round(performance.now() - (pending.get(id) ?? 0));
  if (pending.delete(id) && tookMs > slowestMs) {
    slowestMs = tookMs;
    process.stderr.write(`${tookMs}\n`);
  }
  for (const earlier of server ? pending.keys() : [])
    if (earlier <= id - 100 && pending.delete(earlier)) report("no answer");
  if (answers.some(({ data }) => data.kind === "A" && data.address === address)) process.stdout.write(".");
  else report(`rcode ${rcode}`);
});

let queries = 0;
setInterval(() => {
  const id = ++queries & 0xffff;
  pending.set(id, performance.now());
  socket.send(encodeMessage({ ...emptyMessage, id, questions }), Number(port), server ?? "127.0.0.1");
  if (!server) setTimeout(() => pending.delete(id) && report("no answer"), timeoutMs);
}, 50);
