import { createServer } from "node:http";
import { expect, test } from "vitest";
import { listen } from "../../test/fixtures/listen.ts";
import { ConsulAgent } from "./consul-agent.ts";
import { MemberProbe } from "./member-probe.ts";

test("behind a client agent, a server that Consul removed stays expected until it is replaced", async () => {
  let hosts = ["a", "b", "c"];
  const answers = (): Record<string, unknown> => ({
    "/v1/status/leader": "a:8300",
    "/v1/status/peers": hosts.map((host) => `${host}:8300`),
    "/v1/health/service/consul": [{ Node: { Address: "a" }, Checks: [] }],
  });
  const port = await listen(
    createServer(({ url = "" }, response) => response.end(JSON.stringify(answers()[url]))),
  );
  const probe = new MemberProbe([new ConsulAgent(`127.0.0.1:${port}`, { addresses: [] })]);
  const members = async () =>
    (await probe.members(60_000)).map(({ address, state }) => `${address} ${state}`);
  const staying = ["a:8300 answering", "b:8300 unobserved"];
  expect(await members()).toEqual([...staying, "c:8300 unobserved"]);
  hosts = ["a", "b"];
  expect(await members()).toEqual([...staying, "c:8300 silent"]);
  hosts = ["a", "b", "d"];
  expect(await members()).toEqual([...staying, "d:8300 unobserved"]);
});
