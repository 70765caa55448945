/**
 * Asks the host's DNS for a name every 50 ms. Prints a dot per answer with the address, and a line for any other answer or
 * none. Node's resolver would not do, because it shortens its timeout to 250 ms after a few quick answers.
 *
 *   nsenter --net=… node test/lab/lookup-stream.ts NAME ADDRESS
 */
import { createSocket } from "node:dgram";
import { classIn, decodeMessage, emptyMessage, encodeMessage, typeNumber } from "../../dns/wire/index.ts";

const [name = "", address = ""] = process.argv.slice(2);
const timeoutMs = 5000;
const questions = [{ name, type: typeNumber("A") ?? 1, class: classIn }];
const pending = new Set<number>();
const report = (fault: string) => process.stdout.write(`${new Date().toISOString()} ${fault}\n`);

const socket = createSocket("udp4", (reply) => {
  const { id, rcode, answers } = decodeMessage(reply);
  pending.delete(id);
  if (answers.some(({ data }) => data.kind === "A" && data.address === address)) process.stdout.write(".");
  else report(`rcode ${rcode}`);
});

let queries = 0;
setInterval(() => {
  const id = ++queries & 0xffff;
  pending.add(id);
  socket.send(encodeMessage({ ...emptyMessage, id, questions }), 8600, "127.0.0.1");
  setTimeout(() => pending.delete(id) && report("no answer"), timeoutMs);
}, 50);
