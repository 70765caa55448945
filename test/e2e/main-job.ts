/** The tests of Heddle's main job, for any fabric. They build on each other. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { LabFabric } from "../lab/fabric.ts";
import { plainOrTunnelledIcmp, Sniffer } from "../lab/sniffer.ts";
import { addressesOf, type Member, type TestCluster } from "../lab/test-cluster.ts";

/** Consul's client from npm, as an application uses it. Its argument is the ACL token. */
const consulClient = `
  import Consul from "consul";
  const consul = new Consul({ defaults: { token: process.argv[1] || undefined } });
  const instances = await consul.health.service({ service: "db", passing: true });
  const key = await consul.kv.get("db/user");
  console.log(JSON.stringify([instances.map(({ Service }) => [Service.Address, Service.Port]), key?.Value]));`;

/** The hosts named `near` and `far` must be on different segments, so that their containers need a tunnel. */
export function testMainJob(cluster: () => TestCluster<LabFabric>, near: string, far: string): void {
  let web: Member;
  let db: Member;
  const urls = () => addressesOf(db.result).map((ip) => `http://${ip.includes(":") ? `[${ip}]` : ip}:8080/`);
  const fetches = ({ container }: Member, url: string) =>
    container.tryRun(["curl", "-s", "-m2", url]).stdout === "rows";

  test("containers on two hosts get their own addresses of both families by CNI", async () => {
    web = await cluster().attach(cluster().host(near), "app=web");
    db = await cluster().attach(cluster().host(far), "app=db");
    for (const { result, container } of [web, db]) {
      expect(addressesOf(result)).toEqual([
        expect.stringMatching(/^10\.90\./),
        expect.stringMatching(/^fd90:/),
      ]);
      for (const ip of addressesOf(result))
        expect(container.run(["ip", "address", "show", "eth0"])).toContain(` ${ip}/`);
    }
    expect(new Set([web, db].flatMap(({ result }) => addressesOf(result))).size).toBe(4);
  });

  test("they reach each other over VXLAN", async () => {
    writeFileSync(join(db.host.dataDir, "index.html"), "rows");
    db.container.serveHttp(8080, db.host.dataDir);
    for (const url of urls()) await waitFor(`an answer from ${url}`, () => fetches(web, url));
    const sniffer = await Sniffer.start(db.host.netns, "eth0", plainOrTunnelledIcmp);
    await waitFor("an echo", () => web.container.run(["ping", "-c1", "-W1", db.ipv4]));
    const inner = await sniffer.seen(`${web.ipv4} > ${db.ipv4}: ICMP echo request`);
    expect(sniffer.lines[sniffer.lines.indexOf(inner) - 1]).toContain(`> ${db.host.address}.4789: VXLAN`);
    await sniffer.stop();
  });

  test("a container finds a service of the other host in DNS once its check passes", async () => {
    const Check = { HTTP: urls()[0], Interval: "1s", Timeout: "1m" };
    await cluster().registered(db.host, { Name: "db", Address: db.ipv4, Port: 8080, Check });
    await cluster().resolves("db.service.consul", [db.ipv4]);
    expect(web.container.run(["dig", "+short", "@169.254.1.1", "db.service.consul"])).toBe(`${db.ipv4}\n`);
  });

  test("Consul's client finds that service, and a key that the other host wrote", async () => {
    expect(await cluster().http(db.host, "PUT", "/v1/kv/db/user", "shop")).toMatchObject({ body: "true" });
    const token = cluster().fabric.adminToken ?? "";
    const seen = web.host.run([process.execPath, "--input-type=module", "--eval", consulClient, token]);
    expect(JSON.parse(seen)).toEqual([[[db.ipv4, 8080]], "shop"]);
  });

  test("a policy refuses the connections of a container that it does not name", async () => {
    const guest = await cluster().attach(web.host, "app=guest");
    for (const url of urls()) await waitFor(`an answer from ${url}`, () => fetches(guest, url));
    cluster().fabric.applyPolicy("db", {
      podSelector: { matchLabels: { app: "db" } },
      ingress: [{ from: [{ podSelector: { matchLabels: { app: "web" } } }] }],
    });
    await allApplied(web.host);
    for (const url of urls()) {
      expect(fetches(guest, url), url).toBe(false);
      await waitFor(`an answer from ${url}`, () => fetches(web, url));
    }
  });
}
