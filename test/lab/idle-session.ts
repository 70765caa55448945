/**
 * A TCP connection that is silent unless it is asked, like an open transaction. Its ends learn of its loss only from a reset.
 *
 *   node idle-session.ts serve PORT               answers with the client's address, and prints `NAME ended` for a lost client
 *   node idle-session.ts open ADDRESS PORT NAME   asks at its start and on SIGUSR2, and prints each answer; prints `ended` and exits
 */
import { connect, createServer } from "node:net";

const [mode, first = "", second = "", name = ""] = process.argv.slice(2);
if (mode === "serve") {
  createServer((socket) => {
    let client = "";
    socket.on("data", (data) => {
      client = `${data}`;
      socket.write(`${socket.remoteAddress?.replace(/^::ffff:/, "")}\n`);
    });
    socket.on("error", () => process.stdout.write(`${client} ended\n`));
  }).listen(Number(first), "::", () => process.stdout.write("ready\n"));
} else {
  const ask = () => socket.write(name);
  const socket = connect({ host: first, port: Number(second) }, ask);
  socket.on("error", () => process.stdout.write("ended\n")).pipe(process.stdout);
  process.on("SIGUSR2", ask);
}
