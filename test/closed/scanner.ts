/**
 * `scanner.ts TARGETS`: tries each target once by TCP and thrice by UDP, and prints those that answered. A datagram has
 * its target's name, so that listener.ts also records one whose answer would be lost.
 */
import { createSocket } from "node:dgram";
import { connect, isIPv6 } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { encode } from "dns-packet";

export type Target = readonly [name: string, ip: string, port: number];

const query = encode({ type: "query", questions: [{ type: "A", name: "consul.service.consul" }] });
const targets = JSON.parse(process.argv[2] ?? "") as Target[];

await Promise.all(
  targets.map(async ([name, ip, port]) => {
    const family = isIPv6(ip) ? 6 : 4;
    const line = (protocol: string) => `${name} ${protocol}${family}\n`;
    connect(port, ip, () => process.stdout.write(line("tcp"))).on("error", () => {});
    const socket = createSocket(`udp${family}`, () => process.stdout.write(line("udp")));
    for (let i = 0; i < 3; i++) {
      socket.send(name.includes("DNS") ? query : line("udp"), port, ip, () => {});
      await sleep(400);
    }
  }),
);
process.exit();
