/**
 * Bulk data and datagrams whose echo is compared byte by byte.
 *
 *   node transfer.ts serve PORT             returns all data of TCP and UDP
 *   node transfer.ts once ADDRESS PORT      runs one round over TCP and one over UDP
 *   node transfer.ts hold ADDRESS PORT      runs a round over one TCP connection now and at each SIGUSR2
 *   node transfer.ts short ADDRESS PORT     runs a round of 500 connections with three short exchanges each
 *
 * Each round prints `ok`. Wrong data and errors end the process with status 1.
 */
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { on, once } from "node:events";
import { connect, createServer, type Socket } from "node:net";

/** Many packets in few exchanges, each of which waits for the scheduler: 32 MB over TCP, and 1,000 datagrams. */
const round = { exchanges: 25, tcpBytes: 1_310_720, datagrams: 40, udpBytes: 301 } as const;

const [mode, first = "", port = ""] = process.argv.slice(2);
if (mode === "serve") {
  const udp = createSocket("udp6");
  udp.on("message", (message, from) => udp.send(message, from.port, from.address)).bind(Number(first));
  const echo = (socket: Socket) => socket.on("error", () => undefined).pipe(socket);
  createServer({ noDelay: true }, echo).listen(Number(first), "::", () => process.stdout.write("ready\n"));
} else if (mode === "short") {
  for (let count = 0; count < 500; count++) await shortConnection();
  printOk();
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

async function shortConnection(): Promise<void> {
  const message = randomBytes(100);
  const socket = connect({ host: first, port: Number(port) });
  for (let count = 0; count < 3; count++) {
    socket.write(message);
    const [echo] = await once(socket, "data");
    if (!message.equals(echo)) throw new Error("the echo of a short connection differs");
  }
  await once(socket.end(), "close");
}

async function tcpRound(socket: Socket): Promise<void> {
  const message = randomBytes(round.tcpBytes);
  const chunks = on(socket, "data");
  for (let i = 0; i < round.exchanges; i++) {
    socket.write(message);
    for (let at = 0; at < message.length;) {
      const chunk = await next(chunks);
      compare(chunk, message.subarray(at, at + chunk.length));
      at += chunk.length;
    }
  }
  await chunks.return?.();
}

async function udpRound(): Promise<void> {
  const socket = createSocket(first.includes(":") ? "udp6" : "udp4");
  socket.connect(Number(port), first);
  await once(socket, "connect");
  const message = randomBytes(round.udpBytes);
  const echoes = on(socket, "message");
  for (let i = 0; i < round.exchanges; i++) {
    for (let sent = 0; sent < round.datagrams; sent++) socket.send(message);
    for (let read = 0; read < round.datagrams; read++) compare(await next(echoes), message);
  }
  socket.close();
}

async function next(events: AsyncIterator<unknown[], undefined>): Promise<Buffer> {
  return (await events.next()).value?.[0] as Buffer;
}

function compare(echo: Buffer, message: Buffer): void {
  if (!echo.equals(message)) throw new Error("the echo differs from the message");
}

function printOk(): void {
  process.stdout.write("ok\n");
}
