/**
 * TCP connections that are long enough for the fast path to cache them, and then end abruptly or fall idle.
 *
 *   node tcp-flows.ts serve PORT                  returns all data, and resets a connection that sends "!"
 *   node tcp-flows.ts reset ADDRESS PORT COUNT    opens so many connections, which end by each kind of reset in turn
 *   node tcp-flows.ts idle ADDRESS PORT           prints "idle" and sends only keepalives; works again after each SIGUSR2,
 *                                                 and closes its half at SIGHUP
 */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";

/** The cache notes one packet in 32, so it misses such a flow once in 3,000 times. */
const exchanges = 256;
const keepaliveMs = 1000;
const resetRequest = "!";

const resets: readonly ((socket: Socket) => void)[] = [
  (socket) => socket.resetAndDestroy(),
  (socket) => socket.write(resetRequest),
  // With data under way in both directions.
  (socket) => socket.write(Buffer.alloc(200_000), () => socket.resetAndDestroy()),
];

function serve(socket: Socket): void {
  socket.on("error", () => undefined);
  socket.on("data", (data) => (data.includes(resetRequest) ? socket.resetAndDestroy() : socket.write(data)));
}

async function work(socket: Socket): Promise<void> {
  for (let count = 0; count < exchanges; count++) {
    socket.write("ping");
    await once(socket, "data");
  }
}

const [mode, first = "", second = "", third = ""] = process.argv.slice(2);
const open = () => connect({ host: first, port: Number(second), noDelay: true });
if (mode === "serve") {
  createServer({ noDelay: true, allowHalfOpen: true }, serve).listen(Number(first), "::", () =>
    process.stdout.write("ready\n"),
  );
} else if (mode === "reset") {
  for (let number = 0; number < Number(third); number++) {
    const socket = open();
    await work(socket);
    await new Promise((resolve) => {
      socket.on("error", () => undefined).on("close", resolve);
      resets[number % resets.length]?.(socket);
    });
  }
} else {
  const socket = open().setKeepAlive(true, keepaliveMs);
  const workAndPause = () => work(socket).then(() => process.stdout.write("idle\n"));
  process.on("SIGUSR2", () => void workAndPause());
  process.on("SIGHUP", () => socket.setKeepAlive(false).end());
  await workAndPause();
}
