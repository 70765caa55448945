import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";
import { configuredListeners, type MachineFacts, takes } from "./own-listeners.ts";

const at = (ip: string, port: number) => ({ ip: parseIp(ip), port });
const facts = {
  options: {
    http: at("127.0.0.1", 8500),
    plainHttp: [at("169.254.1.1", 8510)],
    https: { listen: at("::", 8501) },
    dns: at("127.0.0.1", 8600),
    dnsTls: {},
    zone: "",
  },
  self: { name: "h1", underlay: [parseIp("192.0.2.1")] },
  servers: ["unix:/run/heddle/control.sock", "192.0.2.1:8502", "192.0.2.2:9502"],
  bgpPeers: [{ nodes: ["h1"], bfd: true }],
} as unknown as MachineFacts;

function holder(protocol: PublishedPort["protocol"], hostPort: number, hostIp = "", more = {}) {
  const ip = parseIp("10.50.0.2");
  const port = { protocol, hostPort, ip, port: 80, ...(hostIp && { hostIp: parseIp(hostIp) }) };
  return configuredListeners({ ...facts, ...more }).find((each) => takes(port, each))?.purpose;
}

test.each([
  ["tcp", 8500, "", "Heddle's HTTP API"],
  ["tcp", 8500, "127.0.0.1", "Heddle's HTTP API"],
  ["tcp", 8500, "192.0.2.1", undefined],
  ["tcp", 8510, "", "Heddle's HTTP API"],
  ["udp", 8500, "", undefined],
  ["tcp", 8501, "192.0.2.1", "Heddle's HTTPS API"],
  ["udp", 8600, "", "Heddle's DNS"],
  ["udp", 53, "", undefined],
  ["udp", 53, "169.254.1.1", "Heddle's DNS"],
  ["tcp", 853, "", "Heddle's DNS over TLS"],
  ["tcp", 8502, "", "Heddle's server"],
  ["tcp", 9502, "", undefined],
  ["tcp", 8505, "192.0.2.1", "Heddle's etcd"],
  ["tcp", 179, "", "Heddle's BGP"],
  ["udp", 3784, "", "Heddle's BFD"],
  ["tcp", 3784, "", undefined],
] as const)("%s port %d at '%s' belongs to %s, also while no socket is open", (protocol, port, ip, name) => {
  expect(holder(protocol, port, ip)).toBe(name);
});

test("the ports of etcd and BGP are free on a machine that does not run them", () => {
  const more = { servers: ["192.0.2.1:8502"], bgpPeers: [] };
  expect([8504, 179].map((port) => holder("tcp", port, "", more))).toEqual([undefined, undefined]);
});
