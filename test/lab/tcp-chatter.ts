/**
 * Many TCP connections with random histories, which then stay open. Each side sends, pauses or echoes as its seed says, so
 * the connections enter and leave the cache of the fast path in every order.
 *
 *   node tcp-chatter.ts serve PORT
 *   node tcp-chatter.ts call ADDRESS PORT SEED COUNT    prints "idle" when both sides have sent all; at SIGUSR2, both sides
 *                                                       send once more; at SIGWINCH, it begins keepalives on every
 *                                                       connection, and at SIGHUP it resets them
 */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { pick, type Random, seeded } from "../fuzz/mutate.ts";

const phases = 5;
/** A step of the cache lives for a second. */
const pausesMs = [0, 60, 400, 1200] as const;
const sizes = [1, 100, 1400, 20_000] as const;
/** With Node's ten probes, a connection would end while a test keeps its peer silent. */
const keepalive = { enable: true, initialDelay: 1000, interval: 1000, count: 127 };
const marks = { echo: "?", done: "!", again: "+" } as const;

async function chat(socket: Socket, random: Random, isClient: boolean): Promise<void> {
  // A third of the sides send nothing, and a third only at times.
  const silence = random(3);
  for (let phase = 0; phase < phases; phase++) {
    await sleep(pick(random, pausesMs));
    if (random(2) < silence) continue;
    const data = Buffer.alloc(pick(random, sizes));
    const isExchange = isClient && random(2) === 0;
    for (let count = pick(random, [1, 3, 60]); count > 0; count--) {
      socket.write(isExchange ? marks.echo : data);
      await (isExchange ? once(socket, "data") : sleep(1));
    }
  }
  if (random(4) === 0) socket.setKeepAlive(keepalive);
}

const [mode, first = "", port = "", seed = "", count = ""] = process.argv.slice(2);
if (mode === "serve") {
  let connections = 0;
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on("error", () => undefined);
    socket.on("data", (data) => data.includes(marks.echo) && socket.write("."));
    process.on("SIGUSR2", () => socket.write(marks.again));
    // The mark goes to standard output, so that a connection can stay silent in this direction.
    void chat(socket, seeded(++connections), false).then(() => process.stdout.write(marks.done));
  });
  process.setMaxListeners(0);
  server.listen(Number(first), "::", () => process.stdout.write("ready\n"));
} else {
  const sockets = Array.from({ length: Number(count) }, () =>
    connect({ host: first, port: Number(port), noDelay: true }).resume(),
  );
  await Promise.all(sockets.map((socket, at) => chat(socket, seeded(Number(seed) * 1000 + 500 + at), true)));
  process.on("SIGUSR2", () => sockets.map((socket) => socket.write(marks.again)));
  process.on("SIGWINCH", () => sockets.map((socket) => socket.setKeepAlive(keepalive)));
  process.on("SIGHUP", () => sockets.map((socket) => socket.resetAndDestroy()));
  process.stdout.write("idle\n");
}
