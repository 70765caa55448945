/**
 * One TCP connection that carries data in both directions until it breaks.
 *
 *   node tcp-echo.ts serve PORT              returns all data
 *   node tcp-echo.ts connect ADDRESS PORT    sends a dot for each one that returns, and prints it; exits after an error
 */
import { connect, createServer } from "node:net";

const pauseMs = 10;

const [mode, first = "", second = ""] = process.argv.slice(2);
if (mode === "serve") {
  createServer((socket) => socket.on("error", () => undefined).pipe(socket)).listen(Number(first), "::", () =>
    process.stdout.write("ready\n"),
  );
} else {
  const socket = connect({ host: first, port: Number(second) }, () => socket.write("."));
  socket.on("data", (data) => {
    process.stdout.write(data);
    setTimeout(() => socket.write("."), pauseMs);
  });
}
