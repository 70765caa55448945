/** Ranges used by a host, from the files of real hosts: routes of all tables, and connections. */
import { describe, expect, test } from "vitest";
import { poolWarnings } from "./pool-warnings.ts";
import { addressesInUse, type HostFiles, usedRanges } from "./used-ranges.ts";

const files: Readonly<Record<string, string>> = {
  "/proc/net/fib_trie": `Id 100:
  |-- 10.0.0.0
     /8 universe UNICAST
Main:
  +-- 0.0.0.0/0 3 0 5
     |-- 0.0.0.0
        /0 universe UNICAST
     |-- 10.9.0.0
        /18 universe UNREACHABLE
     +-- 192.0.2.0/24 2 0 2
        |-- 192.0.2.0
           /24 link UNICAST
           /30 link UNICAST
        |-- 192.0.2.2
           /32 host LOCAL
`,
  "/proc/net/ipv6_route": `fd010000000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 00000000 00000001     eth0
fd020000000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000400 00000001 00000000 00200200       lo
00000000000000000000000000000000 00 00000000000000000000000000000000 00 fd010000000000000000000000000001 00000400 00000002 00000000 00000003     eth0
fd010000000000000000000000000002 80 00000000000000000000000000000000 00 00000000000000000000000000000000 00000000 00000003 00000000 80200001     eth0
`,
  "/proc/net/route":
    "Iface\tDestination\tGateway \tFlags\neth0\t00000000\t010200C0\t0003\neth0\t000200C0\t00000000\t0001\n",
  "/proc/net/tcp": `  sl  local_address rem_address   st tx_queue rx_queue
   0: 0100007F:07E8 00000000:0000 0A 00000000:00000000
   1: 020200C0:0016 0403480A:C001 01 00000000:00000000
   2: 0100007F:0016 0100007F:C001 01 00000000:00000000
   3: 020200C0:0016 0503480A:C001 06 00000000:00000000
`,
  "/proc/net/tcp6": `  sl  local_address                         remote_address                        st
   0: 0000000000000000FFFF0000020200C0:01BB 0000000000000000FFFF00000603480A:C001 01 00000000:00000000
   1: 000001FD000000000000000002000000:01BB 000001FD000000000000000009000000:C001 01 00000000:00000000
`,
  "/etc/resolv.conf": "# by hand\nnameserver 127.0.0.53\nnameserver 10.143.0.2\noptions edns0\n",
  "/run/systemd/resolve/resolv.conf": "nameserver 10.143.0.3\nnameserver fe80::1%eth0\n",
};
const host: HostFiles = {
  read: (path) => files[path] ?? "",
  env: { SSH_CONNECTION: "10.72.3.7 50000 192.0.2.2 22" },
};

describe("usedRanges()", () => {
  test("lists the destinations of the routes in all tables, except rejecting routes", () => {
    const routes = usedRanges(host).filter(({ kind }) => kind === "route");
    expect(routes.map(({ cidr }) => cidr)).toEqual([
      "10.0.0.0/8",
      "0.0.0.0/0",
      "192.0.2.0/24",
      "192.0.2.0/30",
      "fd01::/64",
      "::/0",
    ]);
  });

  test("lists the addresses of the host and of its peers", () => {
    const addresses = usedRanges(host).filter(({ kind }) => kind !== "route");
    expect(addresses.map(({ use }) => use)).toEqual([
      "this host's address 192.0.2.2",
      "this host's address fd01::2",
      "name server 10.143.0.2",
      "name server 10.143.0.3",
      "name server fe80::1",
      "gateway 192.0.2.1",
      "gateway fd01::1",
      "SSH client 10.72.3.7",
      "SSH client 10.72.3.4",
      "connected peer 10.72.3.6",
      "connected peer fd01::9",
    ]);
  });

  test("uses the networks of interfaces when the kernel does not list its routes", () => {
    const bare: HostFiles = { read: () => "", env: {} };
    expect(usedRanges(bare)).toContainEqual(expect.objectContaining({ cidr: "127.0.0.0/8", kind: "route" }));
    expect(addressesInUse(bare)).toEqual([]);
  });
});

test("the warning about a configured pool names the most important use", () => {
  const used = usedRanges(host);
  expect(poolWarnings(["10.72.0.0/16", "172.20.0.0/16", "no pool"], used)).toEqual([
    "pool 10.72.0.0/16 overlaps SSH client 10.72.3.7: choose another range unless this one is set aside for containers",
  ]);
});
