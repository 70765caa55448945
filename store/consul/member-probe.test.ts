import type Consul from "consul";
import { expect, test } from "vitest";
import { MemberProbe } from "./member-probe.ts";

test("behind a client agent, a server that Consul removed stays expected until it is replaced", async () => {
  let hosts = ["a", "b", "c"];
  const client = {
    status: { leader: async () => "a:8300", peers: async () => hosts.map((host) => `${host}:8300`) },
    health: { service: async () => [{ Node: { Address: "a" }, Checks: [] }] },
  } as unknown as Consul;
  const probe = new MemberProbe([{ address: "127.0.0.1:8500", client }]);
  const members = async () => (await probe.members(1000)).map(({ address, state }) => `${address} ${state}`);
  const staying = ["a:8300 answering", "b:8300 unobserved"];
  expect(await members()).toEqual([...staying, "c:8300 unobserved"]);
  hosts = ["a", "b"];
  expect(await members()).toEqual([...staying, "c:8300 silent"]);
  hosts = ["a", "b", "d"];
  expect(await members()).toEqual([...staying, "d:8300 unobserved"]);
});
