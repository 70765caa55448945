/**
 * One case of each feature that involves more than one machine, with the steps of the tutorials. Each case expects what a
 * fabric with one server answers, wherever it is asked. The servers `s2` and `s3` and the node `n1` must run.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Flows } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import { commandPoll, heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import type { ProductionCluster } from "../lab/production-fabric.ts";
import type { Member } from "../lab/test-cluster.ts";
import { reaches } from "./conditions.ts";

/** Options of the fabric that the cases need. */
export const everyFeatureOptions = {
  server: ["--public-range", "10.77.1.200-10.77.1.210"],
  agent: () => ["--naming", "mesos"],
};

/**
 * @param name the machine that is asked
 * @param lost the servers that are down
 */
export function testEveryFeature(
  cluster: () => ProductionCluster,
  name: "s2" | "n1",
  lost: readonly string[],
): void {
  describe(`asked at ${name}, with ${3 - lost.length} servers`, () => {
    /** Keeps the objects of this round apart from those of the others. */
    const id = `${name}-${lost.length}`;
    const here = () => cluster().host(name);
    const there = () => cluster().host("s3");
    const env = ({ token }: Host) => (token ? { HEDDLE_TOKEN: token } : {});
    const attempt = (host: Host, ...args: string[]) => host.tryRun(host.heddle(...args), { env: env(host) });
    const run = (host: Host, ...args: string[]) => host.run(host.heddle(...args), { env: env(host) });
    const file = (suffix: string, text: string) => {
      const path = join(here().dataDir, `${id}.${suffix}`);
      writeFileSync(path, text);
      return path;
    };
    let api: Member;
    let client: Member;
    let guest: Member;
    const fetches = ({ container }: Member) =>
      container.tryRun(["curl", "-s", "-m1", `${api.ipv4}:8080`]).status === 0;
    const flowsOf = (...filter: string[]) =>
      cluster().fabric.ask(here(), "flows", "--to", `api-${id}`, ...filter) as Flows;

    test("containers on three machines reach each other, and are found by name and address", async () => {
      const attach = (host: string, app: string) =>
        cluster().attach(cluster().host(host), `K8S_POD_NAME=${app}-${id};app=${app}-${id}`);
      [api, client, guest] = await Promise.all([
        attach("s3", "api"),
        attach("s2", "client"),
        attach("n1", "guest"),
      ]);
      api.container.serveHttp(8080, api.host.binDir);
      await reaches(client, api);
      await waitFor("an answer", () => fetches(client));
      expect(run(here(), "ipam", "who", api.ipv4)).toContain(`api-${id}`);
      expect(run(here(), "ipam", "who", `guest-${id}`)).toContain(guest.ipv4);
      expect(run(here(), "node", "show", "s3")).toContain(api.ipv4);
    });

    test("a suggested policy admits the observed client, and its audit names the other one", async () => {
      const { stdout, stderr } = attempt(
        here(),
        "policy",
        "suggest",
        "--network",
        "demo",
        "--selector",
        `app=api-${id}`,
      );
      expect(stdout).toContain(`app: client-${id}`);
      expect(stderr.match(/(?<=not observed: )\w+/g) ?? []).toEqual(lost);
      run(here(), "policy", "apply", "--audit", "--wait", file("policy", stdout));
      await waitFor("an audit record", () => fetches(guest) && flowsOf("--audit").flows.length > 0);
      expect(flowsOf("--audit").flows).toMatchObject([{ from: { container: `guest-${id}` } }]);
      run(here(), "policy", "apply", "--wait", file("policy", stdout));
    });

    test("`flows` and the web page's route show a refusal on another server, also to a follower", async () => {
      const follower = here().start(
        here().heddle("flows", "--follow", "--dropped", "--to", `api-${id}`),
        env(here()),
      );
      await waitFor("the follower", () => !fetches(guest) && follower.stdout.includes(`guest-${id}`));
      await follower.killHard();
      const { body } = await cluster().http(here(), "GET", "/v1/heddle/flows?verdict=refused");
      for (const { flows, unobserved } of [flowsOf("--dropped"), JSON.parse(body) as Flows]) {
        expect(flows.map(({ from }) => from.container)).toContain(`guest-${id}`);
        expect(unobserved).toEqual(
          lost.map((node) => ({ node, reason: "its agent is not connected; start the agent" })),
        );
      }
    });

    test("`trace` follows connections between other machines", () => {
      expect(run(here(), "trace", client.ipv4, `${api.ipv4}:8080`)).toContain("The connection opens");
      expect(attempt(here(), "trace", api.ipv4, client.ipv4).stdout).not.toContain("Not checked: agent");
      expect(attempt(here(), "trace", guest.ipv4, `${api.ipv4}:8080`).stdout).toContain(
        "Broken at policy on s3",
      );
    });

    test("a service of another server has its names and addresses, and appears in a rendered file", async () => {
      const Meta = { "heddle-virtual-advertise": "true" };
      await cluster().registered(there(), { Name: id, Address: api.ipv4, Port: 8080, Meta });
      const address = await cluster().serviceAddress(here(), id);
      expect(cluster().dig(here(), `${id}.service.consul`)).toEqual([api.ipv4]);
      expect(client.container.tryRun(["curl", "-s", "-m2", `${address}:8080`]).status).toBe(0);
      expect(run(here(), "service", "show", id)).toContain(`api-${id}`);
      const output = file("cfg", "");
      expect(run(here(), "render", "haproxy", "--service", id, "--output", output, "--dry-run")).toContain(
        `${api.ipv4}:8080`,
      );
      await expect
        .poll(() => askApi(here(), "public-addresses"), commandPoll)
        .toContainEqual(
          expect.objectContaining({ owner: `service/${id}`, announcers: [{ by: "arp", node: "s3" }] }),
        );
    });

    test("DNS names all servers as the masters of Mesos", async () => {
      await cluster().resolves(
        "master.mesos",
        cluster().fabric.servers.map((each) => (each !== here() && each.publicAddress) || each.address),
        [here()],
      );
    });

    test("keys, locks and events are shared with the other servers", async () => {
      const watch = there().start(there().heddle("watch", "--follow", "--type", "key", "--key", id));
      run(here(), "kv", "import", `@${file("keys", JSON.stringify([{ key: id, value: btoa("blue") }]))}`);
      await waitFor("the watch", () => watch.stdout.includes(btoa("blue")));
      await watch.killHard();
      const lock = (host: Host, ...command: string[]) =>
        heddleCommand("lock", "--run-dir", host.runDir, "--timeout", "1ms", `locks/${id}`, ...command);
      const contender = ["env", "-u", "HEDDLE_TOKEN", ...lock(there(), "echo", "twice")];
      expect(here().tryRun(lock(here(), ...contender), { env: env(here()) })).toMatchObject({
        status: 1,
        stdout: "",
      });
      expect(there().run(lock(there(), "echo", "free"))).toBe("free\n");
      run(here(), "event", "fire", id);
      expect(run(there(), "event", "ls")).toContain(id);
    });

    test("a declaration creates a network, and the servers undo a change at another server", async () => {
      const declaration = {
        set: id,
        networks: [{ name: id, pools: ["10.33.0.0/16"] }],
        keys: { [`${id}/color`]: "blue" },
      };
      run(here(), "apply", "--wait", file("yaml", JSON.stringify(declaration)));
      expect(run(there(), "ipam", "show", id)).toContain("10.33.0.0/16");
      run(there(), "kv", "put", `${id}/color`, "red");
      await expect.poll(() => run(here(), "kv", "get", `${id}/color`), commandPoll).toContain("blue");
      run(here(), "set", "rm", id, "--yes");
    });

    test("a new token has its rights at another server, and a snapshot brings a key back", async () => {
      run(here(), "acl", "policy", "create", "--name", id, "--rules", `key "${id}" { policy = "read" }`);
      const { SecretID } = cluster().fabric.ask(here(), "acl", "token", "create", "--policy", id) as {
        SecretID: string;
      };
      const snapshot = join(here().dataDir, `${id}.snap`);
      run(here(), "snapshot", "save", snapshot, "--user-data");
      run(there(), "kv", "rm", id);
      run(here(), "snapshot", "restore", snapshot, "--key", id);
      await allApplied(here());
      expect(there().run(["curl", "-s", "--oauth2-bearer", SecretID, `127.0.0.1:8500/v1/kv/${id}?raw`])).toBe(
        "blue",
      );
    });
  });
}
