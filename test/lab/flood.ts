/**
 * Sends UDP packets as fast as one socket can, for a bounded count and time, and prints how many it sent and the CPU
 * seconds that this took. Those include the way of the packets through the kernel.
 *
 *   node flood.ts ADDRESS PORT COUNT SECONDS [PORTS]   with PORTS, to so many consecutive ports in turn
 */
import { createSocket } from "node:dgram";

const [address = "", ...numbers] = process.argv.slice(2);
const [port = 0, count = 0, seconds = 0, ports = 1] = numbers.map(Number);
const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
const endMs = performance.now() + seconds * 1000;
const burst = 100;
const before = process.cpuUsage();
let sent = 0;
while (sent < count && performance.now() < endMs) {
  const send = () => new Promise((resolve) => socket.send("x", port + (sent++ % ports), address, resolve));
  await Promise.all(Array.from({ length: Math.min(burst, count - sent) }, send));
}
socket.close();
const { user, system } = process.cpuUsage(before);
process.stdout.write(`${sent} ${(user + system) / 1e6}\n`);
