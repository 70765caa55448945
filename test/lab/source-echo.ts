/**
 * A server that tells each client the address and port from which it comes, over TCP and UDP, and its client.
 *
 *   node source-echo.ts serve PORT        also prints each client
 *   node source-echo.ts ask QUESTION      prints the answer, or nothing; QUESTION is the JSON of a `Question`
 */
import { createSocket } from "node:dgram";
import { connect, createServer } from "node:net";

export interface Question {
  readonly host: string;
  readonly port: number;
  readonly protocol?: "tcp" | "udp";
  readonly localAddress?: string;
  readonly localPort?: number;
  /** For UDP: asks this often, every 100 ms, and prints every answer. */
  readonly times?: number;
}

/** The kernel completes a handshake, so only the answer depends on how busy the machine is. */
const waitMs = { handshake: 1500, answer: 10_000, pause: 100 };

function serve(port: number): void {
  const note = (address = "", from = 0) => {
    const line = `${address.replace(/^::ffff:/, "")} ${from}\n`;
    process.stdout.write(line);
    return line;
  };
  const streams = createServer((socket) =>
    socket.on("error", () => undefined).end(note(socket.remoteAddress, socket.remotePort)),
  );
  const datagrams = createSocket("udp6");
  datagrams.on("message", (_, from) =>
    datagrams.send(note(from.address, from.port), from.port, from.address),
  );
  datagrams.bind(port, () => streams.listen(port, "::", () => process.stdout.write("ready\n")));
}

function askByTcp(question: Question): void {
  const socket = connect({ ...question, timeout: waitMs.handshake }, () => socket.setTimeout(waitMs.answer));
  socket.on("timeout", () => socket.destroy()).on("error", () => undefined);
  socket.pipe(process.stdout);
}

function askByUdp({ host, port, localPort = 0, times = 1 }: Question): void {
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4").on("error", () => undefined);
  socket.on("message", (answer) => process.stdout.write(answer, () => times === 1 && process.exit()));
  socket.bind(localPort);
  for (let sent = 0; sent < times; sent++)
    setTimeout(() => socket.send("?", port, host), sent * waitMs.pause);
  setTimeout(() => socket.close(), times * waitMs.pause + 2 * waitMs.handshake);
}

const [mode, argument = ""] = process.argv.slice(2);
if (mode === "serve") serve(Number(argument));
else {
  const question = JSON.parse(argument) as Question;
  (question.protocol === "udp" ? askByUdp : askByTcp)(question);
}
