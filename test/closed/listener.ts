/** `listener.ts FILE`: accepts TCP on port 80, and appends each datagram for that port to the file. Both families. */
import { createSocket } from "node:dgram";
import { appendFileSync } from "node:fs";
import { createServer } from "node:net";

const [, , file = ""] = process.argv;
createSocket("udp6", (message) => appendFileSync(file, message)).bind(80);
createServer((socket) => socket.on("error", () => {}).end("hello\n")).listen(80);
process.on("SIGTERM", () => process.exit());
