import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { Addresses } from "./join-word.ts";
import { LineServers } from "./line-servers.ts";

const [s1, s2, six, inner] = ["203.0.113.1:1", "203.0.113.2:1", "[2001:db8::2]:1", "172.31.0.1:1"] as const;

/** Addresses without a state are silent. */
function machine(own: string, line: Addresses, states: Readonly<Record<string, "up" | "foreign">> = {}) {
  const tried: string[] = [];
  const servers = new LineServers(line, {
    ownAddresses: async () => [parseIp(own)],
    async firstTrusted(addresses, failed) {
      for (const server of addresses) {
        tried.push(server);
        if (states[server] === "up") return { server, authority: "" };
        const code = states[server] ? "CONTROL_IDENTITY_REFUSED" : "CONTROL_UNAVAILABLE";
        failed(server, new FabricError(code, `reach ${server}: it fails; retry`));
      }
      return undefined;
    },
  });
  return { servers, tried };
}

test("find() passes over a lost server, and over an address that another fabric has got", async () => {
  for (const states of [{ [s2]: "up" }, { [s1]: "foreign", [s2]: "up" }] as const)
    expect(await machine("10.0.0.9", [s1, s2], states).servers.find()).toMatchObject({ server: s2 });
});

test.each([
  ["at another site", "10.0.0.9", [s1, six, inner], [s1, six]],
  ["at the server's site", "172.31.5.9", [s1, six, inner], [s1, inner, six]],
  ["with only IPv6", "2001:db8:1::9", [s1, s2, six], [six, s1, s2]],
  ["in a routed private network", "10.0.0.9", [six, inner], [inner, six]],
] as const)("the addresses that a machine %s tries", async (_, own, line, expected) => {
  const { servers, tried } = machine(own, line);
  await expect(servers.find()).rejects.toMatchObject({ code: "CONTROL_UNAVAILABLE" });
  expect(tried).toEqual(expected);
});

test("find() refuses for good only if no server may yet answer", async () => {
  await expect(machine("10.0.0.9", [s1, s2], { [s1]: "foreign" }).servers.find()).rejects.toMatchObject({
    code: "CONTROL_UNAVAILABLE",
    summary: `reach ${s1}: it fails, and reach ${s2}: it fails`,
  });
  await expect(machine("10.0.0.9", [s1, six], { [s1]: "foreign" }).servers.find()).rejects.toMatchObject({
    code: "CONTROL_IDENTITY_REFUSED",
  });
});

test("find() blames no firewall if the machine has another address family than the line", async () => {
  await expect(machine("2001:db8:1::9", [s1, s2]).servers.find()).rejects.toMatchObject({
    summary: expect.stringContaining("this machine has only IPv6"),
    fix: expect.stringContaining('grpc: "[::]:8502"'),
  });
});

test("through() leaves a server without its store, but not one that refuses the token", async () => {
  const failingAtFirst = (code: "STORE_UNAVAILABLE" | "CONTROL_TOKEN_REFUSED") =>
    machine("10.0.0.9", [s1, s2], { [s1]: "up", [s2]: "up" }).servers.through(async (server) => {
      if (server === s1) throw new FabricError(code, "admit the node: it fails");
    });
  expect(await failingAtFirst("STORE_UNAVAILABLE")).toMatchObject({ server: s2 });
  await expect(failingAtFirst("CONTROL_TOKEN_REFUSED")).rejects.toMatchObject({
    code: "CONTROL_TOKEN_REFUSED",
  });
});
