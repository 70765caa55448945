/**
 * Bulk data and datagrams whose echo is compared byte by byte.
 *
 *   node transfer.ts serve PORT             returns all data of TCP and UDP
 *   node transfer.ts once ADDRESS PORT      runs one round over TCP and one over UDP
 *   node transfer.ts hold ADDRESS PORT      runs a round over one TCP connection now and at each SIGUSR2
 *
 * Each round prints `ok`. Wrong data and errors end the process with status 1.
 */
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";

/** Enough packets for a flow to be sampled, and for TCP enough bytes to leave every window behind. */
const round = { messages: 1000, tcpBytes: 32_768, udpBytes: 301 } as const;

const [mode, first = "", port = ""] = process.argv.slice(2);
if (mode === "serve") {
  const udp = createSocket("udp6");
  udp.on("message", (message, from) => udp.send(message, from.port, from.address)).bind(Number(first));
  const echo = (socket: Socket) => socket.on("error", () => undefined).pipe(socket);
  createServer({ noDelay: true }, echo).listen(Number(first), "::", () => process.stdout.write("ready\n"));
} else {
  const socket = connect({ host: first, port: Number(port), noDelay: true });
  await tcpRound(socket);
  if (mode === "hold") process.on("SIGUSR2", () => void tcpRound(socket).then(printOk));
  else {
    socket.end();
    await udpRound();
  }
  printOk();
}

async function tcpRound(socket: Socket): Promise<void> {
  const message = randomBytes(round.tcpBytes);
  for (let i = 0; i < round.messages; i++) {
    socket.write(message);
    let echo: Buffer | null = socket.read(message.length);
    for (; echo === null; echo = socket.read(message.length)) await once(socket, "readable");
    compare(echo, message);
  }
}

async function udpRound(): Promise<void> {
  const socket = createSocket(first.includes(":") ? "udp6" : "udp4");
  socket.connect(Number(port), first);
  await once(socket, "connect");
  const message = randomBytes(round.udpBytes);
  for (let i = 0; i < round.messages; i++) {
    socket.send(message);
    compare((await once(socket, "message"))[0] as Buffer, message);
  }
  socket.close();
}

function compare(echo: Buffer, message: Buffer): void {
  if (!echo.equals(message)) throw new Error("the echo differs from the message");
}

function printOk(): void {
  process.stdout.write("ok\n");
}
