/**
 * An outside server that tells each client its address and port, on TCP port 80 and UDP port 123 of the addresses in its
 * arguments. Stock firewalls admit these ports at their providers' own addresses. A datagram's reply is at least as large.
 *
 * It also is a distant name server: the first argument is an address at which it relays queries to the second, with a delay.
 */
import { createSocket } from "node:dgram";
import { createServer, isIPv6 } from "node:net";

/** Longer than an agent waits before it asks a further server. */
const delayMs = 400;
const [, , distant, nameServer, ...addresses] = process.argv;

for (const ip of addresses) {
  createServer((client) => {
    client.on("error", () => undefined).end(`${client.remoteAddress} ${client.remotePort}`);
  }).listen(80, ip);
  const socket = createSocket(isIPv6(ip) ? "udp6" : "udp4").bind(123, ip);
  socket.on("message", ({ length }, { address, port }) => {
    socket.send(`${address} ${port} `.padEnd(length), port, address, () => undefined);
  });
}

const relay = createSocket("udp4").bind(53, distant, () => console.log("ready"));
relay.on("message", (query, { address, port }) => {
  const upstream = createSocket("udp4");
  upstream.once("message", (reply) => {
    upstream.close();
    setTimeout(() => relay.send(reply, port, address), delayMs);
  });
  upstream.send(query, 53, nameServer);
});
