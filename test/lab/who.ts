/**
 * Servers that reply with their name, and matching clients, for tests in namespaces without such programs.
 *
 *   node who.ts serve NAME PORT           answers each TCP connection and UDP packet with NAME and the client's address
 *   node who.ts tcp ADDRESS PORT COUNT    opens connections one after the other, until one fails; prints each answer,
 *                                         and the error code
 *   node who.ts stream ADDRESS PORT       opens connections until it is killed; prints the time and the answer or error code
 *   node who.ts udp ADDRESS PORT          sends packets from one port until it is killed; prints the same
 */
import { createSocket } from "node:dgram";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** Interval between a client's packets. */
const packetMs = 10;
const answerMs = 3000;
/** Keeps a minute of a stream's output within the mebibyte that output-file.ts retains. */
const connectionPauseMs = 2;

const [mode, first = "", port = "", count = "1"] = process.argv.slice(2);
if (mode === "serve") serve(first, Number(port));
else if (mode === "tcp") await askOften(first, Number(port), Number(count));
else if (mode === "stream") await keepAsking(first, Number(port));
else if (mode === "udp") keepSending(first, Number(port));
else throw new Error(`who.ts: no mode ${mode}`);

function serve(name: string, on: number): void {
  const family = "::";
  createServer((socket) => {
    socket.on("error", () => undefined);
    socket.end(`${name} ${plain(socket.remoteAddress)}`);
  }).listen(on, family, () => print("ready"));
  const udp = createSocket("udp6");
  udp.on("message", (_, from) => udp.send(`${name} ${plain(from.address)}`, from.port, from.address));
  udp.on("error", () => undefined);
  udp.bind(on, family);
}

async function askOften(host: string, to: number, times: number): Promise<void> {
  try {
    for (let i = 0; i < times; i++) print(await ask(host, to));
  } catch (error) {
    print((error as NodeJS.ErrnoException).code ?? String(error));
  }
}

async function keepAsking(host: string, to: number): Promise<never> {
  for (;;) {
    printNow(await ask(host, to).catch((error: NodeJS.ErrnoException) => error.code ?? error.message));
    await sleep(connectionPauseMs);
  }
}

function ask(host: string, to: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port: to, timeout: answerMs });
    let answer = "";
    socket.on("data", (data) => (answer += data.toString()));
    socket.on("timeout", () => socket.destroy(Object.assign(new Error("no answer"), { code: "ETIMEDOUT" })));
    socket.on("error", reject);
    socket.on("end", () => resolve(answer));
  });
}

function keepSending(host: string, to: number): void {
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
  socket.on("message", (data) => printNow(data.toString()));
  const failed = (error: NodeJS.ErrnoException | null) => error && printNow(error.code ?? error.message);
  socket.on("error", failed);
  socket.connect(to, host, () => setInterval(() => socket.send("who?", failed), packetMs));
}

/** Strips the prefix of an IPv4-mapped IPv6 address. */
function plain(address = ""): string {
  return address.replace("::ffff:", "");
}

function printNow(line: string): void {
  print(`${Date.now()} ${line}`);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
