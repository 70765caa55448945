/**
 * A team's day with Consul's programs, under `--acl deny` and with tokens from `heddle tenant token`.
 *
 * HEDDLE_TEST_CONSUL, HEDDLE_TEST_CONSUL_TEMPLATE and HEDDLE_TEST_PROMETHEUS name the real programs, which Debian lacks or builds
 * without Consul. The test of a program runs only if its variable is set.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { heddleCommand } from "../lab/heddle.ts";
import { http, OneNode } from "./one-node.ts";

const {
  HEDDLE_TEST_CONSUL: consul = "",
  HEDDLE_TEST_CONSUL_TEMPLATE: consulTemplate = "",
  HEDDLE_TEST_PROMETHEUS: prometheus = "",
} = process.env;
const address = `${http.host}:${http.port}`;

let node: OneNode;
let operator: string;
let first: string;
let writer: string;
let reader: string;

const withToken = (token: string, ...command: readonly string[]) => [
  "env",
  `CONSUL_HTTP_TOKEN=${token}`,
  `CONSUL_HTTP_ADDR=${address}`,
  ...command,
];

function attempt([program = "", ...args]: readonly string[]) {
  return spawnSync(program, args, { encoding: "utf8", timeout: 60_000 });
}

function output(command: readonly string[]): string {
  const { status, stdout, stderr } = attempt(command);
  expect(status, stdout + stderr).toBe(0);
  return stdout.trim();
}

const heddle = (token: string, line: string) => withToken(token, ...heddleCommand(...line.split(" ")));

async function put(token: string, path: string, body: string | object): Promise<void> {
  const response = await fetch(`http://${address}/v1/${path}`, {
    method: "PUT",
    headers: { "x-consul-token": token },
    body: typeof body === "string" ? body : JSON.stringify(body),
  });
  expect(response.status, await response.text()).toBe(200);
}

const register = (token: string, Name: string, Address: string) =>
  put(token, "agent/service/register", { Name, Address, Port: 80 });

beforeAll(async () => {
  node = await OneNode.start("--acl", "deny");
  operator = JSON.parse(output(heddle("", "acl bootstrap --json"))).SecretID;
  const add = (line: string) =>
    JSON.parse(output(heddle(operator, `tenant add ${line} --json`))).token.secret;
  first = add("physics --pool 10.60.0.0/16");
  const other = add("genomics --pool 10.61.0.0/16");
  writer = output(heddle(first, "tenant token create --description CI"));
  reader = output(heddle(writer, "tenant token create --read-only --ttl 8h"));
  await register(other, "genomics-db", "10.61.0.5");
  await register(writer, "physics-db", "10.60.0.5");
});
afterAll(() => node?.dispose());

test("`heddle tenant token` creates, lists and revokes with a tenant's token", () => {
  const created = attempt(heddle(first, "tenant token create --ttl 1h"));
  const guest = created.stdout.trim();
  const longer = attempt(heddle(guest, "tenant token create --ttl 2h"));
  expect(longer.stderr).toContain("the token expires with its creator");
  expect(output(heddle(reader, "tenant token ls"))).toMatch(/physics +read-only +\d{4}-.* \(this token\)/);
  expect(attempt(heddle(reader, "kv put physics/a 1")).stderr).toContain("the token is read-only");
  const [, revoke = ""] = /To revoke it: heddle (.*)/.exec(created.stderr) ?? [];
  expect(attempt(heddle(first, revoke)).stderr).toMatch(/1 token created with it.*confirm with --yes/s);
  expect(output(heddle(first, `${revoke} --yes`))).toMatch(
    /^revoked token \S+, and 1 token created with it$/,
  );
  expect(attempt(heddle(longer.stdout.trim(), "tenant token ls")).stderr).toContain("ACL not found");
  expect(attempt(heddle(first, revoke)).status).toBe(4);
});

test.runIf(consul)(
  "`consul lock` runs a command, also as a semaphore, and a read-only token gets no lock",
  () => {
    for (const limit of ["-n=1", "-n=2"])
      expect(output(withToken(writer, consul, "lock", limit, `physics/job${limit}`, "echo locked"))).toBe(
        "locked",
      );
    expect(attempt(withToken(reader, consul, "lock", "physics/job", "echo locked")).stdout).not.toContain(
      "locked",
    );
  },
);

test.runIf(consul)("`consul watch` follows keys, services and the events of `consul event`", async () => {
  const watch = (...options: string[]) => node.run(withToken(reader, consul, "watch", ...options, "cat"));
  const keys = watch("-type=keyprefix", "-prefix=physics/watched/");
  const services = watch("-type=services");
  const events = watch("-type=event", "-name=physics-deploy");
  for (const each of [keys, services, events])
    await node.until("the first result", each, () => each.stdout !== "");
  await put(writer, "kv/physics/watched/color", "blue");
  await register(writer, "physics-watched", "10.60.0.6");
  output(withToken(writer, consul, "event", "-name=physics-deploy", "v2"));
  await node.until("the key", keys, () => keys.stdout.includes("physics/watched/color"));
  await node.until("the service", services, () => services.stdout.includes("physics-watched"));
  await node.until("the event", events, () => events.stdout.includes(btoa("v2")));
  expect(services.stdout).not.toContain("genomics");
  for (const type of ["nodes", "checks"]) output(withToken(reader, consul, "watch", `-type=${type}`));
});

test.runIf(consulTemplate)(
  "consul-template renders keys, services and nodes, and follows a change",
  async () => {
    await put(writer, "kv/physics/color", "blue");
    const text = `{{ key "physics/color" }} {{ range service "physics-db" }}{{ .Address }}{{ end }} {{ with node }}{{ .Node.Node }}{{ end }}
{{ range services }}{{ .Name }} {{ end }}`;
    const result = node.path("rendered", "");
    const program = node.run(
      withToken(reader, consulTemplate, "-template", `${node.path("in.tpl", text)}:${result}`),
    );
    const shows = (color: string) =>
      readFileSync(result, "utf8").startsWith(`${color} 10.60.0.5 n1\nphysics-db`);
    await node.until("the file", program, () => shows("blue"));
    await put(writer, "kv/physics/color", "green");
    await node.until("the change", program, () => shows("green"));
  },
);

test.runIf(prometheus)("Prometheus discovers the tenant's services with its default settings", async () => {
  const configuration = `scrape_configs:
  - job_name: team
    consul_sd_configs: [{ server: "${address}", token: "${reader}" }]`;
  const program = node.run([
    prometheus,
    `--config.file=${node.path("prometheus.yml", configuration)}`,
    `--storage.tsdb.path=${node.path("tsdb/")}`,
    "--web.listen-address=127.0.0.1:9090",
  ]);
  const targets = () =>
    fetch("http://127.0.0.1:9090/api/v1/targets").then(
      (each) => each.text(),
      () => "",
    );
  await node.until("the target", program, async () => (await targets()).includes("10.60.0.5:80"));
  expect(await targets()).not.toContain("genomics");
});
