import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import type { Flow } from "../../../kernel/index.ts";
import type { FabricNetwork } from "../../../overlay/desired.ts";
import { isolationRefuses, judgeFlow, type Opening } from "./refused-flow.ts";

const network = (policy: FabricNetwork["policy"], pool: string): FabricNetwork => ({
  name: pool,
  pools: [parseCidr(pool)],
  backend: "vxlan",
  masquerade: true,
  policy,
});
const networks = [
  network("open", "10.1.0.0/16"),
  { ...network("isolated", "10.2.0.0/16"), separate: true as const },
  network("internal", "10.3.0.0/16"),
];
const addresses: Readonly<Record<string, string>> = { db: "10.1.0.1", guest: "10.1.0.2", web: "10.1.0.3" };

/** `text` is "guest:40000 db:5432", with the first sender that conntrack saw first. */
function flowOf(text: string, protocol: Flow["protocol"], more: Partial<Flow> = {}): Flow {
  const [from = "", fromPort, to = "", toPort] = text.split(/[ :]/);
  const source = parseIp(addresses[from] ?? from);
  const destination = parseIp(addresses[to] ?? to);
  const sourcePort = Number(fromPort);
  const destinationPort = Number(toPort);
  return {
    protocol,
    original: { source, sourcePort, destination, destinationPort },
    reply: {
      source: destination,
      sourcePort: destinationPort,
      destination: source,
      destinationPort: sourcePort,
    },
    isReplied: true,
    isAssured: true,
    ...more,
  };
}

/** Only web may connect to db, and nobody to web. */
const refuses = ({ source, destination }: Opening) =>
  destination === addresses["web"] || (destination === addresses["db"] && source !== addresses["web"]);
const pickedUp = { isPickedUp: true } as const;

test.each([
  ["guest:40000 db:5432", "tcp", {}, "end"],
  ["web:40000 db:5432", "tcp", {}, "keep"],
  ["guest:40000 db:5432", "udp", {}, "end"],
  ["guest:0 db:0", "other", {}, "forget"],
  // A path probe, and a flow that only has its ports.
  ["guest:7273 db:7272", "udp", { isReplied: false }, "keep"],
  ["guest:7273 db:7272", "udp", {}, "end"],
  // The handshake shows who the client is, whatever the ports.
  ["guest:80 db:40000", "tcp", {}, "end"],
  ["db:900 guest:40000", "tcp", {}, "keep"],
  // The server sent the first packet after the repair.
  ["db:5432 guest:40000", "tcp", pickedUp, "end"],
  ["db:5432 guest:40000", "udp", {}, "end"],
  ["db:5432 guest:40000", "udp", { isReplied: false }, "keep"],
  ["db:5432 web:40000", "tcp", pickedUp, "forget"],
  ["db:5432 web:40000", "udp", {}, "forget"],
  ["db:50051 web:40000", "tcp", pickedUp, "forget"],
  ["web:40000 db:50051", "tcp", pickedUp, "keep"],
] as const)("judgeFlow() of %s, %s %j: %s", (text, protocol, more, verdict) => {
  expect(judgeFlow(flowOf(text, protocol, more), networks, refuses)).toBe(verdict);
});

test("only a flow that got its masquerade may be older than the gap", () => {
  const bare = flowOf("web:40000 192.0.2.9:443", "tcp");
  const masqueraded = { ...bare, reply: { ...bare.reply, destination: parseIp("198.51.100.1") } };
  const verdicts = [bare, masqueraded].map((flow) => judgeFlow(flow, networks, ({ mayBeOld }) => !mayBeOld));
  expect(verdicts).toEqual(["end", "keep"]);
});

test.each([
  ["10.1.0.1", "10.2.0.1", undefined, true],
  ["10.2.0.1", "10.1.0.1", undefined, true],
  ["10.2.0.1", "10.2.9.1", undefined, false],
  ["10.2.0.1", "192.0.2.9", undefined, false],
  ["10.2.0.1", "198.51.100.1", undefined, false],
  // A published port is open to all but internal networks, and a service address is none.
  ["10.1.0.1", "10.2.0.1", "198.51.100.1", false],
  ["10.1.0.1", "10.2.0.1", "240.72.0.1", true],
  ["10.3.0.1", "10.1.0.1", "198.51.100.1", true],
  ["10.3.0.1", "192.0.2.9", undefined, true],
  ["10.3.0.1", "198.51.100.1", undefined, true],
  ["10.3.0.1", "169.254.1.1", undefined, false],
  ["192.0.2.9", "10.3.0.1", undefined, true],
  ["198.51.100.1", "10.3.0.1", undefined, false],
  // A bridge of the host, and the separate network.
  ["172.17.0.2", "10.2.9.1", undefined, true],
  ["172.17.0.2", "10.2.9.1", "240.72.0.1", true],
  ["172.17.0.2", "10.2.0.1", "198.51.100.1", false],
  ["172.17.0.2", "10.1.0.1", undefined, false],
  ["10.2.0.1", "172.17.0.2", undefined, true],
  ["10.2.0.1", "172.17.0.2", "198.51.100.1", false],
  // This may be the address of another node, and that node judges its own containers.
  ["10.1.9.1", "10.3.0.1", undefined, false],
])("isolationRefuses() from %s to %s, dialled as %s: %s", (source, destination, dialled, isRefused) => {
  const opening: Opening = {
    protocol: "udp",
    source: parseIp(source),
    destination: parseIp(destination),
    port: 53,
    mayBeOld: true,
    ...(dialled && { dialled: parseIp(dialled) }),
  };
  const facts = {
    networks,
    serviceRanges: [parseCidr("240.72.0.0/16")],
    hostAddresses: new Set([parseIp("198.51.100.1")]),
    bridgeSubnets: [parseCidr("172.17.0.0/16")],
    isLeased: (ip: string) => /^10\.\d\.0\./.test(ip),
  };
  expect(isolationRefuses(opening, facts)).toBe(isRefused);
});
