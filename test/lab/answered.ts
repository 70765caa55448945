/**
 * `node answered.ts "tcp 192.0.2.1 80" "udp ::1 53" …` tries all targets at once, and prints those at which a server of
 * who.ts answers.
 */
import { createSocket } from "node:dgram";
import { connect } from "node:net";

const answerMs = 1500;

for (const target of process.argv.slice(2)) {
  const [protocol, host = "", port] = target.split(" ");
  const print = () => process.stdout.write(`${target}\n`);
  if (protocol === "tcp") {
    connect(Number(port), host)
      .once("data", print)
      .on("error", () => undefined);
  } else {
    const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
    socket
      .once("message", print)
      .on("error", () => undefined)
      .send("who?", Number(port), host);
  }
}
setTimeout(() => process.exit(), answerMs);
