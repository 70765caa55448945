/** `heddle wait` with two servers on etcd, each with one agent. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { current, type HostName, MixedFabric } from "../lab/mixed-fabric.ts";

let fabric: MixedFabric;

const waitByCommand = (): unknown => JSON.parse(fabric.heddle("h2", "wait", "--json", "--timeout", "60s"));

beforeAll(async () => {
  fabric = new MixedFabric(current, "etcd");
  await fabric.startServers();
  for (const agent of fabric.agents) await fabric.start(agent);
  fabric.heddle("h1", "network", "create", "shop", "--pool", "10.93.0.0/16");
});
afterAll(() => fabric?.dispose());

test("a policy applied at any host has its members from the node of the other server", async () => {
  waitByCommand();
  await fabric.attach("h1", "shop", "app=db");
  const file = join(fabric.host("h1").dataDir, "policy.json");
  for (const host of ["h1", "h2", "s2"] as const satisfies HostName[]) {
    const [address = ""] = (await fabric.attach("h2", "shop", `app=${host}`)).addresses;
    const spec = {
      podSelector: { matchLabels: { app: "db" } },
      ingress: [{ from: [{ podSelector: { matchLabels: { app: host } } }] }],
    };
    const kind = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
    writeFileSync(file, JSON.stringify({ ...kind, metadata: { name: "db", namespace: "shop" }, spec }));
    fabric.heddle(host, "policy", "apply", "--wait", file);
    const peers = fabric.host("h1").run(["nft", "list", "set", "inet", "heddle_policy", "peers4"]);
    expect(peers.match(/10\.93\.\d+\.\d+/g)).toEqual([address]);
  }
});

test("the barrier survives the loss of the client's server", async () => {
  await fabric.kill("s2");
  expect(waitByCommand()).toMatchObject({ applied: 2, down: [] });
  await fabric.start("s2");
});
