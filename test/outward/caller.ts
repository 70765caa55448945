/** Keeps sending from one UDP socket to several addresses of mirror.ts, and prints each reply as `SERVER PORT`. */
import { createSocket } from "node:dgram";
import { isIPv6 } from "node:net";

const [, , port, ...servers] = process.argv;
const socket = createSocket("udp6").bind(Number(port));
socket.on("message", (reply, { address }) => console.log(address, `${reply}`.split(" ")[1]));
setInterval(() => {
  for (const ip of servers) socket.send("?", 123, isIPv6(ip) ? ip : `::ffff:${ip}`, () => undefined);
}, 50);
