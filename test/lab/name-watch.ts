/**
 * Runs on a host of a lab and reports when a name starts to resolve. For each line `NAME ADDRESS` on standard
 * input, it queries the host's DNS every millisecond and prints the wall time in milliseconds of the first
 * answer with that address. It reuses the query and the socket, to take little CPU from the system under
 * test.
 *
 *   nsenter --net=… node test/lab/name-watch.ts
 */
import { createSocket } from "node:dgram";
import { createInterface } from "node:readline";
import { decodeMessage } from "../../dns/wire/decode.ts";
import { encodeMessage } from "../../dns/wire/encode.ts";
import { emptyMessage } from "../../dns/wire/message.ts";
import { classIn, typeNumber } from "../../dns/wire/numbers.ts";

const timeoutMs = 5000;
const typeA = typeNumber("A") ?? 1;
/** Number of answers in the header of a reply (RFC 1035, 4.1.1). */
const answersAt = 6;

const socket = createSocket("udp4");
// While the port is closed, each query causes a socket error.
socket.on("error", () => {});
await new Promise<void>((resolve) => socket.connect(8600, "127.0.0.1", resolve));

function watch(name: string, address: string, id: number): Promise<string> {
  const question = { ...emptyMessage, id, questions: [{ name, type: typeA, class: classIn }] };
  const bytes = encodeMessage(question);
  return new Promise((resolve) => {
    const settle = (seen: string) => {
      clearInterval(asking);
      clearTimeout(deadline);
      socket.off("message", hear);
      resolve(seen);
    };
    const hear = (reply: Buffer) => {
      const seenMs = performance.timeOrigin + performance.now();
      if (reply.readUInt16BE(0) !== id || reply.readUInt16BE(answersAt) === 0) return;
      const { answers } = decodeMessage(reply);
      if (answers.some(({ data }) => data.kind === "A" && data.address === address)) settle(`${seenMs}`);
    };
    socket.on("message", hear);
    const asking = setInterval(() => socket.send(bytes), 1);
    const deadline = setTimeout(() => settle("never"), timeoutMs);
  });
}

let id = 0;
for await (const line of createInterface(process.stdin)) {
  const [name = "", address = ""] = line.split(" ");
  process.stdout.write(`asking ${name}\n`);
  id = (id + 1) & 0xffff;
  process.stdout.write(`${await watch(name, address, id)}\n`);
}
socket.close();
