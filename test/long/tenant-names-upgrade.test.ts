/** The names, ports and tokens of a tenant through an upgrade from the previous release, and a rollback. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { tenantTemplate } from "../../registry/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { previous, programOf } from "../lab/releases.ts";
import { letEverybodyReadNames } from "../lab/twin-tenants.ts";

const shared = "192.0.2.9";
let lab: Lab;
let h1: Host;
let fabric: Fabric;
let job: Container;
let token: string;

const api = (path: string, body?: object) =>
  h1.run([
    "curl",
    "-sS",
    "--fail-with-body",
    "--oauth2-bearer",
    token,
    ...(body ? ["-XPUT", "-d", JSON.stringify(body)] : []),
    `http://127.0.0.1:8500/v1/${path}`,
  ]);
const db = () => {
  const { stdout } = job.tryRun(["dig", "+tries=1", "+time=1", "@169.254.1.1", "db.service.consul"]);
  return /\sA\s+([\d.]+)$/m.exec(stdout)?.[1] ?? /status: (\w+)/.exec(stdout)?.[1];
};
const registerJob = () =>
  api("agent/service/register", { ID: "_nomad-task-1", Name: "db", Address: h1.address, Port: 24_229 });

async function restart(role: "server" | "agent", program?: string): Promise<void> {
  await (role === "server" ? fabric.server : fabric.agent(h1)).stop();
  fabric.programOf = () => program;
  await (role === "server" ? fabric.startServer("--acl", "deny") : fabric.startAgent(h1));
  await expect.poll(() => api("catalog/services")).toContain("db");
}

beforeAll(async () => {
  lab = new Lab();
  h1 = lab.addHost("h1", 1);
  fabric = new Fabric(h1);
  fabric.programOf = () => programOf(previous);
  await fabric.startServer("--acl", "deny");
  token = (fabric.ask(h1, "acl", "bootstrap") as { SecretID: string }).SecretID;
  process.env["HEDDLE_TOKEN"] = token;
  await fabric.startAgent(h1);
  await waitFor("the server", () => api("catalog/services"));
  letEverybodyReadNames(h1, token);
  fabric.ask(h1, "tenant", "add", "physics", "--pool", "10.61.0.0/16");
  fabric.ask(h1, "cni", "install", "--network", "physics", "--bin-dir", h1.binDir, "--conf-dir", h1.confDir);
  fabric.ask(h1, "wait");
  job = h1.addContainer("job");
  const portMappings = [{ hostPort: 24_229, containerPort: 80, protocol: "tcp" }];
  const cni = new CniRuntime({ binDirs: [h1.binDir], conf: h1.confDir, enter: h1.enter });
  await cni.add({ ...job.attachment, capabilityArgs: { portMappings } });
  api("agent/service/register", { Name: "db", Address: shared, Port: 80 });
  registerJob();
});
afterAll(() => lab?.dispose());

test("an upgrade keeps the container's ports and the tenant's name", async () => {
  await expect.poll(db).toMatch(/^10\.61\./);
  await restart("server");
  await restart("agent");
  expect(api("catalog/service/db")).not.toContain("24229");
  expect(h1.run(["nft", "list", "ruleset"])).toMatch(/tcp \. 24229 : 10\.61\./);
  await expect.poll(db).toMatch(/^10\.61\./);
});

test("the tokens that this release creates have the same rights at an agent and a server of the previous one", async () => {
  const create = (...options: readonly string[]) =>
    (fabric.ask(h1, "tenant", "token", "create", "--tenant", "physics", ...options) as { secret: string })
      .secret;
  const Rules = 'service_prefix "physics-" { policy = "read" } key_prefix "physics/" { policy = "deny" }';
  const policy: object = JSON.parse(api("acl/policy", { Name: "narrow", Rules }));
  const TemplatedPolicies = [{ TemplateName: tenantTemplate, TemplateVariables: { Name: "physics" } }];
  const narrowed: string = JSON.parse(api("acl/token", { Policies: [policy], TemplatedPolicies })).SecretID;
  const secrets = [create(), create("--read-only"), narrowed];
  api("kv/physics/a", {});
  const service = JSON.stringify({ Name: "physics-web", Address: db() });
  const statusOf = (secret: string, method: string, path: string) => {
    const request = ["--oauth2-bearer", secret, `-X${method}`, `http://127.0.0.1:8500/v1/${path}`];
    const body = method === "PUT" ? ["-d", service] : [];
    return Number(h1.run(["curl", "-so/dev/null", "-w%{http_code}", ...body, ...request]));
  };
  const rights = () =>
    secrets.map((secret) => [
      statusOf(secret, "GET", "kv/physics/a"),
      statusOf(secret, "PUT", "kv/physics/a"),
      statusOf(secret, "PUT", "agent/service/register"),
    ]);
  const expected = [
    [200, 200, 200],
    [200, 403, 403],
    [403, 403, 403],
  ];
  expect(rights()).toEqual(expected);
  await restart("agent", programOf(previous));
  expect(rights()).toEqual(expected);
  await restart("server", programOf(previous));
  // A new agent has no rights in its cache.
  await restart("agent", programOf(previous));
  expect(rights()).toEqual(expected);
  await restart("server");
  await restart("agent");
});

test("the name stays the tenant's without an instance, also after a rollback", async () => {
  await allApplied(h1);
  api("agent/service/deregister/_nomad-task-1", {});
  await allApplied(h1);
  await expect.poll(db).toBe("NXDOMAIN");
  await restart("agent", programOf(previous));
  await restart("server", programOf(previous));
  await expect.poll(db).toBe("NXDOMAIN");
});
