/**
 * The real Nomad with Heddle as its network and in Consul's place, with the files of examples/nomad. The tests share
 * one cluster and build on each other: `web` runs on both nodes, and `client` on h2.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { tryRun } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { type Allocation, eventsOf, type Nomad, nomadExamples } from "../lab/nomad.ts";
import { NomadFabric } from "../lab/nomad-fabric.ts";
import { programs } from "../lab/programs.ts";
import { twins } from "../lab/twin-tenants.ts";

const webJob = readFileSync(join(nomadExamples, "web.nomad.hcl"), "utf8");

/** Its service has every field that Nomad compares. It is ready once a file exists, and a restart cures it. */
const clientJob = `
job "client" {
  namespace = "shop"
  constraint {
    attribute = "\${node.unique.name}"
    value     = "h2"
  }
  group "main" {
    network { mode = "cni/heddle" }
    update { min_healthy_time = "1ms" }
    restart { delay = "1s" }
    task "idle" {
      driver = "raw_exec"
      consul {}
      config {
        command = "sh"
        args    = ["-c", "rm -f local/sick; echo $CONSUL_TOKEN > local/token; exec sleep 3600"]
      }
      service {
        name                = "Client"
        address             = "FD00:0::1"
        tags                = ["b", "a", "b", "", " Host(ü) ", "rule=${"x".repeat(1000)}"]
        enable_tag_override = true
        meta {
          Owner = " team a "
          empty = ""
        }
        tagged_addresses {
          wan      = "192.0.2.1:80"
          lan_ipv4 = "192.0.2.2"
        }
        weights {
          passing = 5
          warning = 2
        }
        check {
          name     = "ready"
          type     = "script"
          command  = "sh"
          args     = ["-c", "cat local/ready || exit 2"]
          interval = "1s"
          timeout  = "30s"
        }
        check {
          name           = "well"
          type           = "script"
          command        = "sh"
          args           = ["-c", "test ! -e local/sick || exit 2"]
          interval       = "1s"
          timeout        = "30s"
          initial_status = "passing"
          check_restart { limit = 2 }
        }
      }
    }
  }
}`;

const smallJob = (name: string, namespace: string, ofGroup: string, ofTask: string) => `
job "${name}" {
  namespace = "${namespace}"
  group "main" {
    reschedule {
      attempts  = 0
      unlimited = false
    }
    ${ofGroup}
    task "idle" {
      driver = "raw_exec"
      config {
        command = "sleep"
        args    = ["3600"]
      }
      ${ofTask}
    }
  }
}`;

let site: NomadFabric;
let server: Nomad;
let web: Allocation[];
let client: Allocation;

beforeAll(async () => {
  site = new NomadFabric();
  await site.start(programs("nomad").nomad).catch((cause: unknown) => {
    throw new Error(site.logs(), { cause });
  });
  server = site.nomad("server");
}, 300_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(site.logs())));
afterAll(() => site?.lab.dispose());

const eventually = <T>(read: () => T) => expect.poll(read, { interval: 200 });
const inside = ({ ID }: Allocation, ...command: string[]) =>
  tryRun(["nsenter", `--net=/run/netns/${ID}`, ...command]).stdout;
const page = (address: string) => ["curl", "-sg", "-m", "2", `http://${address}/`];
const addressesOf = ({ NetworkStatus }: Allocation) => [NetworkStatus.Address, NetworkStatus.AddressIPv6];
const portsOf = ({ NetworkStatus }: Allocation) => [
  `${NetworkStatus.Address}:8080`,
  `[${NetworkStatus.AddressIPv6}]:8080`,
];
const fileOf = (allocation: Allocation, path: string) =>
  site.nomad(allocation.NodeName).fileOf(allocation, path);
const nameOf = ({ JobID, TaskGroup, ID }: Allocation) => `shop/${JobID}.${TaskGroup}.${ID.slice(0, 8)}`;
const heddle = (...args: string[]) => site.h1.tryRun(site.h1.heddle(...args)).stdout;
const current = ({ ID }: Allocation) => server.get<Allocation>(`allocation/${ID}`);
const deployment = (job: string) =>
  server.get<{ Status: string; StatusDescription: string; JobVersion: number; TaskGroups: object }>(
    `job/${job}/deployment?namespace=shop`,
  );
const stop = (job: string, namespace = "shop") =>
  server.request("DELETE", `job/${job}?namespace=${namespace}`);
const logins = () =>
  site.get<{ SecretID: string; Description: string; Roles?: { Name: string }[] }[]>(
    "acl/tokens?authmethod=nomad-workloads",
  );
const secretsOfLogins = () =>
  logins()
    .map(({ SecretID }) => SecretID)
    .toSorted();
const leased = (host: Host) =>
  site
    .get<{ ip: string; holder: string }[]>("heddle/leases", host)
    .flatMap(({ ip, holder }) => (holder === "container" ? [ip] : []))
    .toSorted();

/** Asks the name server that Nomad puts into a task's resolv.conf, for both families. */
function resolve(name: string): string[] {
  const dig = ["dig", "+short", "+tries=1", `@${client.NetworkStatus.DNS.Servers[0]}`];
  return inside(client, ...dig, name, "A", name, "AAAA")
    .split("\n")
    .filter(Boolean)
    .toSorted();
}

test("Nomad recognises a Consul without Connect, and its clients find the server", async () => {
  for (const { ID, Name } of server.get<{ ID: string; Name: string }[]>("nodes")) {
    expect(server.get<{ Attributes: object }>(`node/${ID}`).Attributes).toMatchObject({
      "consul.version": "1.22.0",
      "consul.datacenter": "dc1",
      "consul.connect": "false",
      "consul.dns.port": "8600",
      "unique.consul.name": Name,
    });
    expect(site.nomad(Name).lines("discovered following servers")[0]).toContain(`${site.h1.address}:4647`);
    expect(site.nomad(Name).lines("unable to fingerprint")).toEqual([]);
  }
});

test("a deployment waits for HTTP, TCP and script checks", async () => {
  site.request(site.h1, "PUT", "kv/shop/greeting", "hello");
  await server.submit(webJob);
  web = await server.running("shop", "web", 2);
  expect(web.map(({ NodeName }) => NodeName)).toEqual(["h1", "h2"]);
  await server.submit(clientJob);
  [client] = (await server.running("shop", "client", 1)) as [Allocation];
  const ready = () =>
    site.get<{ Name: string }[]>("health/checks/client").find(({ Name }) => Name === "ready");
  await eventually(ready).toMatchObject({
    Status: "critical",
    Output: expect.stringContaining("No such file"),
  });
  await eventually(() => deployment("web").Status).toBe("successful");
  expect(deployment("client").Status).toBe("running");
  writeFileSync(fileOf(client, "idle/local/ready"), "all set");
  await eventually(ready).toMatchObject({ Status: "passing", Output: "all set" });
  await eventually(() => deployment("client").Status).toBe("successful");
});

test("allocations resolve and reach each other on both nodes and in both families, and publish their ports", async () => {
  await eventually(() => resolve("web.service.consul")).toEqual(web.flatMap(addressesOf).toSorted());
  for (const address of web.flatMap(portsOf))
    await eventually(() => inside(client, ...page(address))).toContain("hello from release 1");
  for (const { HostIP, Value } of web.flatMap(({ AllocatedResources }) => AllocatedResources.Shared.Ports))
    await eventually(() => site.lab.router.tryRun(page(`${HostIP}:${Value}`)).stdout).toContain("hello");
});

test("an allocation reaches itself at localhost and at its own addresses", async () => {
  const [first] = web as [Allocation];
  for (const address of ["127.0.0.1:8080", "[::1]:8080", ...portsOf(first)])
    await eventually(() => inside(first, ...page(address))).toContain("hello");
});

test("templates follow keys and services", async () => {
  site.request(site.h1, "PUT", "kv/shop/greeting", "welcome");
  const expected = ["welcome from release 1", ...web.flatMap(addressesOf)].toSorted();
  for (const each of web) {
    const lines = () =>
      readFileSync(fileOf(each, "httpd/local/index.html"), "utf8").split("\n").filter(Boolean);
    await eventually(() => lines().toSorted()).toEqual(expected);
  }
});

test("trace and ipam who name allocations", async () => {
  const [from, to] = [client, web[0] as Allocation].map(nameOf) as [string, string];
  await eventually(() => heddle("ipam", "who", client.NetworkStatus.Address)).toContain(
    `container ${from} on h2`,
  );
  await eventually(() => heddle("trace", from, `${to}:8080`)).toMatch(
    new RegExp(`${from}.*${to}[^]*TCP port 8080 .* answers`),
  );
});

test("a policy selects by namespace, job, group and cni args, and flows names whom it refused", async () => {
  const [target, other] = web as [Allocation, Allocation];
  site.fabric.ask(site.h1, "policy", "apply", join(nomadExamples, "policy.yaml"));
  for (const address of portsOf(target)) {
    await eventually(() => inside(other, ...page(address))).toBe("");
    await eventually(() => inside(client, ...page(address))).toContain("welcome");
  }
  const refusal = new RegExp(`${nameOf(other)}.*${nameOf(target)}.*shop-front`);
  await eventually(() => {
    inside(other, ...page(`${target.NetworkStatus.Address}:8080`));
    return heddle("flows", "--dropped");
  }).toMatch(refusal);
});

test("the checks of Nomad's own services pass", async () => {
  await eventually(() => site.get("health/service/nomad?passing")).toHaveLength(3);
  await eventually(() => site.get("health/service/nomad-client?passing")).toHaveLength(2);
});

test("the tokens of a job read and register only what is its own", async () => {
  const status = (token: string, method: string, path: string, body = "") =>
    site.request(site.h2, method, path, body, token).status;
  const register = (token: string, service: object) =>
    status(token, "PUT", "agent/service/register", JSON.stringify(service));
  site.request(site.h1, "PUT", "kv/billing/secret", "hidden");
  const task = readFileSync(fileOf(client, "idle/local/token"), "utf8").trim();
  expect(status(task, "GET", "kv/shop/greeting")).toBe(200);
  expect(status(task, "GET", "kv/billing/secret")).toBe(403);
  expect(status(task, "PUT", "kv/shop/greeting", "changed")).toBe(403);
  expect(register(task, { Name: "client" })).toBe(403);

  const service =
    logins().find(({ Description }) => Description.includes("nomad_service_Client"))?.SecretID ?? "";
  const [ofWeb] = Object.keys(site.get("agent/services?filter=Service==web", site.h2));
  expect(status(service, "GET", "kv/shop/greeting")).toBe(403);
  expect(register(service, { Name: "web" })).toBe(403);
  expect(register(service, { Name: "client", ID: ofWeb })).toBe(403);
  expect(register(service, { Name: "client", ID: "second" })).toBe(200);
  expect(status(service, "PUT", "agent/service/deregister/second")).toBe(200);
});

test("a job does not start with another's key, without a role, or with a Connect sidecar", async () => {
  const template = `template {\n destination = "local/secret"\n data = "{{ key \\"billing/secret\\" }}"\n}`;
  const proxy = `sidecar_task {\n driver = "raw_exec"\n}`;
  const sidecar = `network { mode = "cni/heddle" }\nservice {\n name = "mesh"\n port = "80"\n connect {\n sidecar_service {}\n ${proxy}\n}\n}`;
  server.request("PUT", "namespace/guest", { Name: "guest" });
  await server.submit(smallJob("reader", "shop", "", template));
  await server.submit(smallJob("guest", "guest", "", "consul {}"));
  await server.submit(smallJob("mesh", "shop", sidecar, ""));
  const events = (namespace: string, job: string) => server.allocations(namespace, job).map(eventsOf).join();
  await eventually(() => events("shop", "reader")).toContain("Missing: kv.block(billing/secret)");
  await eventually(() => events("guest", "guest")).toMatch(/failed to derive Consul token .* 403/);
  await eventually(() => JSON.stringify(server.get("job/mesh/evaluations?namespace=shop"))).toMatch(
    /"ConstraintFiltered":\{"\$\{attr.consul.grpc\} > 0"/,
  );
  stop("reader");
  stop("mesh");
  stop("guest", "guest");
});

test("check_restart restarts a task whose check fails", async () => {
  writeFileSync(fileOf(client, "idle/local/sick"), "");
  await eventually(() => eventsOf(current(client))).toMatch(/check "well" unhealthy[\s\S]*\nStarted/);
  await eventually(() => site.get("health/service/client?passing")).toHaveLength(1);
});

test("a canary has its own name until it is promoted", async () => {
  const previous = web.flatMap(addressesOf).toSorted();
  await server.submit(webJob, "-var", "release=2");
  const canary = (await server.running("shop", "web", 3)).filter(
    ({ ID }) => !web.some((old) => old.ID === ID),
  );
  await eventually(() => resolve("canary.web.service.consul")).toEqual(
    canary.flatMap(addressesOf).toSorted(),
  );
  await eventually(() => resolve("live.web.service.consul")).toEqual(previous);
  await eventually(() => deployment("web").TaskGroups).toMatchObject({ servers: { HealthyAllocs: 1 } });
  await server.run(["job", "promote", "-detach", "-namespace", "shop", "web"]);
  await eventually(() => deployment("web")).toMatchObject({ JobVersion: 1, Status: "successful" });
  web = await server.running("shop", "web", 2);
  await eventually(() => resolve("live.web.service.consul")).toEqual(web.flatMap(addressesOf).toSorted());
  await eventually(() => resolve("canary.web.service.consul")).toEqual([]);
});

test("addresses, services and tokens survive kill -9 of the agent and a restart of Nomad", async () => {
  const { h2 } = site;
  const addresses = [...web, client].filter(({ NodeName }) => NodeName === "h2").flatMap(addressesOf);
  // Two services and a task per allocation of web, a service and a task for the client.
  await eventually(secretsOfLogins).toHaveLength(8);
  await eventually(() => leased(h2)).toEqual(addresses.toSorted());
  const secrets = secretsOfLogins();
  await site.fabric.agent(h2).killHard();
  await site.startAgent(h2);
  await site.nomad("h2").restart();
  await eventually(() => site.nomad("h2").lines("exists and passed check")).toHaveLength(
    addresses.length / 2,
  );
  site.request(site.h1, "PUT", "kv/shop/greeting", "again");
  for (const address of web.flatMap(portsOf))
    await eventually(() => inside(client, ...page(address))).toContain("again from release 2");
  await eventually(() => resolve("web.service.consul")).toEqual(web.flatMap(addressesOf).toSorted());
  await eventually(() => leased(h2)).toEqual(addresses.toSorted());
  expect(secretsOfLogins()).toEqual(secrets);
});

test("stopped jobs leave nothing behind, also on a node whose agent was down", async () => {
  const { h2, hosts } = site;
  const ports = web.flatMap(({ AllocatedResources }) =>
    AllocatedResources.Shared.Ports.map(({ Value }) => Value),
  );
  const ofJobs = new RegExp(`\\b(hd[0-9a-f]{12}|${ports.join("|")})\\b`);
  const inKernel = () => hosts.flatMap((host) => host.snapshot()).filter((line) => ofJobs.test(line));
  for (const port of ports) expect(inKernel().join()).toContain(`${port}`);
  stop("web");
  await eventually(secretsOfLogins).toHaveLength(2);
  await eventually(() => leased(h2)).toEqual(addressesOf(client).toSorted());
  await site.fabric.agent(h2).killHard();
  stop("client");
  await eventually(() => site.nomad("h2").lines(`postrun failed: alloc_id=${client.ID}`)).not.toEqual([]);
  await site.startAgent(h2);
  await eventually(() => hosts.flatMap(leased)).toEqual([]);
  await eventually(inKernel).toEqual([]);
  await eventually(() => Object.keys(site.get("catalog/services"))).toEqual([
    "consul",
    "nomad",
    "nomad-client",
  ]);
  // Nomad repeats a failed logout when it collects the allocation.
  await eventually(() => {
    server.request("PUT", "system/gc");
    return logins();
  }).toEqual([]);
});

test("two tenants run the same job, and each finds and reaches only its own", async () => {
  const job = readFileSync(join(nomadExamples, "tenant.nomad.hcl"), "utf8");
  for (const { tenant } of twins) {
    server.request("PUT", `namespace/${tenant}`, {
      Name: tenant,
      Capabilities: { EnabledNetworkModes: [`cni/${tenant}`] },
    });
    site.request(site.h1, "PUT", `kv/${tenant}/greeting`, `hello from ${tenant}`);
    await server.submit(job, "-var", `tenant=${tenant}`);
  }
  const foreignNetwork = smallJob("stray", "physics", 'network { mode = "cni/genomics" }', "");
  await expect(server.submit(foreignNetwork)).rejects.toThrow("not allowed");
  const running: Record<string, Allocation[]> = {};
  for (const { tenant } of twins) running[tenant] = await server.running(tenant, "app", 1);
  for (const { tenant, other } of twins) {
    const [own, foreign] = [running[tenant]?.[0], running[other]?.[0]] as [Allocation, Allocation];
    const { Address } = own.NetworkStatus;
    const dig = (name: string) => inside(own, "dig", "+short", "+tries=1", "@169.254.1.1", name).trim();
    for (const name of ["db.service.consul", `${tenant}-db.service.consul`])
      await eventually(() => dig(name)).toBe(Address);
    await eventually(() => inside(own, ...page(`${Address}:8080`))).toBe(
      `hello from ${tenant}\n${Address}\n`,
    );
    await eventually(() => server.get(`job/app/deployment?namespace=${tenant}`)).toMatchObject({
      Status: "successful",
    });
    expect(dig(`${other}-db.service.consul`)).toBe("");
    expect(inside(own, ...page(`${foreign.NetworkStatus.Address}:8080`))).toBe("");
    const token = logins().find(({ Roles }) => Roles?.[0]?.Name === `nomad-${tenant}-tasks`)?.SecretID ?? "";
    expect(site.request(site.h1, "PUT", `kv/${tenant}/written`, "yes", token).status).toBe(200);
    expect(site.request(site.h1, "GET", `kv/${other}/greeting`, "", token).status).toBe(403);
    expect(site.request(site.h1, "GET", "catalog/services", "", token).body).not.toContain(other);
  }
  for (const { tenant } of twins) stop("app", tenant);
  await eventually(() => Object.keys(site.get("catalog/services")).join()).not.toContain("db");
});

test("a tenant's job with Nomad's defaults never joins the operator's service of the same name", async () => {
  const { h1, hosts, fabric } = site;
  const group = `
    network {
      mode = "cni/physics"
      port "http" { to = 8080 }
    }
    service {
      name = "cache"
      port = "http"
      check {
        type     = "http"
        path     = "/passwd"
        interval = "1s"
        timeout  = "2s"
      }
    }
    service { name = "portless" }`;
  const job = smallJob("plain", "physics", group, "")
    .replace('"sleep"', '"busybox"')
    .replace('["3600"]', '["httpd", "-f", "-p", "8080", "-h", "/etc"]');
  const instances = (name: string) =>
    site
      .get<{ Service: { Address: string; Port: number } }[]>(`health/service/${name}?passing`)
      .map(({ Service }) => `${Service.Address}:${Service.Port}`);
  site.request(h1, "PUT", "agent/service/register", '{"Name": "cache", "Address": "192.0.2.9", "Port": 1}');
  await server.submit(job);
  const [{ NetworkStatus, NodeName }] = (await server.running("physics", "plain", 1)) as [Allocation];
  const placed = [["192.0.2.9:1"], [`${NetworkStatus.Address}:8080`], [`${NetworkStatus.Address}:0`]];
  const all = () => ["cache", "physics-cache", "physics-portless"].map(instances);
  await eventually(all).toEqual(placed);
  const host = hosts.find(({ name }) => name === NodeName) as Host;
  await fabric.agent(host).killHard();
  await site.startAgent(host);
  await eventually(all).toEqual(placed);
  await eventually(() => fabric.ask(h1, "tenant", "show", "physics")).toMatchObject({ problems: [] });
  stop("plain", "physics");
  await eventually(all).toEqual([["192.0.2.9:1"], [], []]);

  await server.submit(smallJob("on-host", "physics", 'service { name = "cache" }', ""));
  await eventually(() => JSON.stringify(fabric.ask(h1, "tenant", "show", "physics"))).toMatch(
    /network block with mode = \W+cni\/physics/,
  );
  expect(all()).toEqual([["192.0.2.9:1"], [], []]);
  stop("on-host", "physics");
});

test("Nomad found no registration changed, except for the tags of the promoted canary", () => {
  const lines = ["server", "h1", "h2"].flatMap((name) => site.nomad(name).lines("registrations different"));
  const promoted = /field=tags .*live.*canary/;
  expect(lines).toContainEqual(expect.stringMatching(promoted));
  expect(lines.filter((line) => !promoted.test(line))).toEqual([]);
});
