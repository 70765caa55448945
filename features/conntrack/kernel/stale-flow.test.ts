/** The node 192.0.2.1 has the containers 10.1.0.2 and 10.1.0.3, publishes port 514 and balances 240.72.0.1:53. */
import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import type { Flow } from "../../../kernel/index.ts";
import type { PublishedPort } from "../../../overlay/desired.ts";
import { type Ended, isStale, nothingEnded } from "./stale-flow.ts";

const pool = parseCidr("10.1.0.0/16");
const service = parseIp("240.72.0.1");
const syslog: PublishedPort = { protocol: "udp", hostPort: 514, ip: parseIp("10.1.0.2"), port: 5514 };
const translations = {
  pools: [pool],
  masqueraded: [pool],
  published: new Map([[514, [syslog, { ...syslog, protocol: "tcp" } as const]]]),
  serviceRanges: [parseCidr("240.72.0.0/16")],
  services: new Map([
    [
      service,
      {
        addresses: [service],
        isSticky: false,
        targets: [{ key: "a", addresses: [parseIp("10.1.9.2")], ports: [[53, 5353] as const], weight: 1 }],
        byNetwork: [
          {
            network: "back",
            isSticky: false,
            targets: [
              { key: "a", addresses: [parseIp("10.1.8.2")], ports: [[53, 5353] as const], weight: 1 },
            ],
          },
        ],
      },
    ],
  ]),
};

/** Reads `PROTOCOL CLIENT DESTINATION`, then `to SERVER` and `as SOURCE` for translations, and `unreplied`. */
function flowOf(text: string): Flow {
  const words = text.split(" ");
  const [protocol, client = "", destination = ""] = words;
  const after = (word: string) => (words.includes(word) ? words[words.indexOf(word) + 1] : undefined);
  const tuple = (from: string, to: string) => {
    const [source = "", sourcePort] = from.split(":");
    const [target = "", targetPort] = to.split(":");
    return {
      source: parseIp(source),
      sourcePort: Number(sourcePort ?? 0),
      destination: parseIp(target),
      destinationPort: Number(targetPort ?? 0),
    };
  };
  const isReplied = !words.includes("unreplied");
  return {
    protocol: protocol as Flow["protocol"],
    original: tuple(client, destination),
    reply: tuple(after("to") ?? destination, after("as") ?? client),
    isReplied,
    isAssured: isReplied,
  };
}

function judge(text: string, ended: Partial<Ended> = {}): string {
  const facts = {
    translations,
    ended: { ...nothingEnded(), ...ended },
    hostAddresses: new Set([parseIp("192.0.2.1")]),
    isLeased: (ip: string) => ip === "10.1.0.2" || ip === "10.1.0.3",
  };
  return isStale(flowOf(text), facts) ? "stale" : "kept";
}

describe("isStale()", () => {
  test.each([
    ["stale", "a client from before the port", "udp 192.0.2.9:7 192.0.2.1:514"],
    ["stale", "a client on localhost from before the port", "udp 127.0.0.1:7 127.0.0.9:514"],
    ["stale", "a client of the port's previous container", "udp 192.0.2.9:7 192.0.2.1:514 to 10.1.0.9:5514"],
    ["stale", "the peer of a program that had the port", "udp 192.0.2.1:514 192.0.2.9:7"],
    ["stale", "a handshake from before the port", "tcp 192.0.2.9:7 192.0.2.1:514 unreplied"],
    ["kept", "a client of the port's container", "udp 192.0.2.9:7 192.0.2.1:514 to 10.1.0.2:5514"],
    ["kept", "a connection to a program of the host", "tcp 192.0.2.9:7 192.0.2.1:514"],
    ["kept", "the same port of another host", "udp 192.0.2.1:7 192.0.2.9:514"],
    ["kept", "the same port in another protocol", "sctp 192.0.2.9:7 192.0.2.1:514 unreplied"],
    ["kept", "a port of Docker's own network", "udp 192.0.2.9:7 192.0.2.1:514 to 172.17.0.2:514"],
    ["kept", "another program's port to a container", "udp 192.0.2.9:7 192.0.2.1:99 to 10.1.0.3:99"],
    ["kept", "a client of an instance's further address", "udp 10.1.0.2:7 240.72.0.1:53 to 10.1.8.2:5353"],
    ["stale", "a client of a removed instance", "udp 10.1.0.2:7 240.72.0.1:53 to 10.1.9.3:5353"],
    ["stale", "a client of an instance's previous port", "udp 10.1.0.2:7 240.72.0.1:53 to 10.1.9.2:53"],
    ["stale", "a client from before the first instance", "udp 192.0.2.1:7 240.72.0.1:53 unreplied"],
    ["stale", "a client of a removed service", "udp 10.1.0.2:7 240.72.0.2:53 to 10.1.9.2:5353"],
    [
      "stale",
      "a handshake with a removed instance",
      "tcp 10.1.0.2:7 240.72.0.1:53 to 10.1.9.3:5353 unreplied",
    ],
    ["kept", "a client of an instance", "udp 10.1.0.2:7 240.72.0.1:53 to 10.1.9.2:5353"],
    ["kept", "a connection to a removed instance", "tcp 10.1.0.2:7 240.72.0.1:53 to 10.1.9.3:5353"],
    ["kept", "a ping to a service address", "other 10.1.0.2 240.72.0.1"],
    ["stale", "a container that missed its masquerade", "udp 10.1.0.2:7 192.0.2.9:53 unreplied"],
    ["kept", "a container that the outside has a route to", "udp 10.1.0.2:7 192.0.2.9:53"],
    ["kept", "a masqueraded container", "udp 10.1.0.2:7 192.0.2.9:53 as 192.0.2.1:9 unreplied"],
    ["kept", "a container that sends into the fabric", "udp 10.1.0.2:7 10.1.9.9:53 unreplied"],
  ])("%s: %s", (verdict, _what, flow) => {
    expect(judge(flow)).toBe(verdict);
  });

  test.each([
    ["stale", "tcp 10.1.0.3:7 192.0.2.9:80 as 192.0.2.1:9"],
    ["stale", "sctp 192.0.2.9:7 192.0.2.1:99 to 10.1.0.3:99"],
    ["stale", "other 10.1.9.2 10.1.0.3"],
    ["kept", "tcp 10.1.0.2:7 10.1.9.2:80"],
  ])("%s after the end of 10.1.0.3: %s", (verdict, flow) => {
    expect(judge(flow, { addresses: new Set([parseIp("10.1.0.3")]) })).toBe(verdict);
  });

  test.each([
    ["stale", false, "tcp 10.1.9.2:7 10.1.0.2:80"],
    ["stale", true, "udp 10.1.0.2:7 10.1.9.2:80"],
    ["stale", false, "tcp 10.1.0.2:7 240.72.0.1:53 to 10.1.9.2:5353"],
    ["kept", true, "tcp 10.1.0.2:7 240.72.0.1:53 to 10.1.9.2:5353"],
    ["kept", false, "tcp 192.0.2.1:7 10.1.9.2:80"],
    ["kept", false, "tcp 10.1.9.3:7 10.1.0.2:80"],
  ])("%s after the end of 10.1.9.2 on another node (reused: %s): %s", (verdict, isReused, flow) => {
    expect(judge(flow, { remote: [{ cidr: parseCidr("10.1.9.2/32"), isReused }] })).toBe(verdict);
  });

  test("ends the flows of a withdrawn port and of a former service range", () => {
    const ended = { ports: [{ ...syslog, hostPort: 515 }], serviceRanges: [parseCidr("240.73.0.0/16")] };
    for (const to of ["192.0.2.1:515", "240.73.0.1:53"]) {
      const flow = `udp 192.0.2.9:7 ${to} to 10.1.0.2:5514`;
      expect([judge(flow), judge(flow, ended)]).toEqual(["kept", "stale"]);
    }
  });
});
