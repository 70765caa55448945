/**
 * Carries the demo's page out of the sandbox, which has no uplink. One relay on each side connects a loopback port with
 * a Unix socket that both sides see.
 *
 *   node relay.ts FROM TO      each a port or a path; prints a line when it listens
 */
import { connect, createServer, type NetConnectOpts } from "node:net";
import { pipeline } from "node:stream";

function addressOf(text: string): NetConnectOpts {
  return /^\d+$/.test(text) ? { host: "127.0.0.1", port: Number(text) } : { path: text };
}

const [from = "", to = ""] = process.argv.slice(2);
const server = createServer((client) => {
  // An error closes both sockets, which is all that a relay can say.
  pipeline(client, connect(addressOf(to)), client, () => {});
});
server.on("error", ({ message }) => {
  process.stderr.write(`${message}\n`);
  process.exitCode = 1;
});
server.listen(addressOf(from), () => process.stdout.write("listening\n"));
