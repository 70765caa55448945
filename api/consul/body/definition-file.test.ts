import { describe, expect, test } from "vitest";
import { readDefinitions } from "./definition-file.ts";

const path = "/etc/heddle/services/web.json";
const read = (text: string) => {
  const { definitions, errors } = readDefinitions(path, text);
  return {
    ids: definitions.map((one) => (one.kind === "service" ? one.service.name : `check ${one.check.name}`)),
    definitions,
    errors: errors.map(({ message }) => message.replace(`read ${path}, `, "")),
  };
};

test("a service and its check, as Consul's users write them", () => {
  const { definitions, errors } = read(`{
  "service": {
    "id": "web1", "name": "web", "port": 80, "tags": ["v1"], "meta": {"team": "shop"}, "token": "secret",
    "check": {"http": "http://127.0.0.1/health", "interval": "10s", "deregister_critical_service_after": "1h"}
  }
}`);
  expect(errors).toEqual([]);
  expect(definitions).toMatchObject([
    {
      kind: "service",
      line: 2,
      service: {
        id: "web1",
        name: "web",
        port: 80,
        tags: ["v1"],
        meta: { team: "shop" },
        checks: [
          { probe: { kind: "http", intervalMs: 10_000 }, deregisterCriticalServiceAfterMs: 3_600_000 },
        ],
      },
    },
  ]);
  expect(definitions[0]?.body).not.toHaveProperty("token");
});

test.each([
  ["lists", '{"services": [{"name": "a"}, {"name": "b"}], "checks": [{"name": "c", "ttl": "10s"}]}'],
  ["capital letters", '{"Services": [{"Name": "a"}, {"Name": "b"}], "Check": {"Name": "c", "TTL": "10s"}}'],
  ["blocks", 'service { name = "a" }\nservice { name = "b" }\ncheck { name = "c" ttl = "10s" }'],
  ["blocks of a list", 'services { name = "a" }\nservices { name = "b" }\nchecks { name = "c" ttl = "10s" }'],
])("definitions in %s", (_, text) => {
  expect(read(text)).toMatchObject({ ids: ["a", "b", "check c"], errors: [] });
});

test("repeated and single blocks inside of a service are its list", () => {
  const check = (id: string) => `check_id = "${id}" ttl = "10s"`;
  const two = read(`service { name = "a" checks { ${check("1")} } checks { ${check("2")} } }`);
  expect(two.definitions).toMatchObject([{ service: { checks: [{ id: "1" }, { id: "2" }] } }]);
  const one = read(`service { name = "a" checks { ${check("1")} } ports { name = "http" port = 80 } }`);
  expect(one.definitions).toMatchObject([{ service: { checks: [{ id: "1" }], ports: [{ port: 80 }] } }]);
});

test("a mistake in one definition leaves the others", () => {
  const { ids, errors } = read(
    '{"services": [\n{"name": "a"},\n{"name": "b", "port": "80"},\n{"name": "c"}],\n"x": 1}',
  );
  expect(ids).toEqual(["a", "c"]);
  expect(errors).toEqual([
    "line 3: port must be a number",
    'line 5: unknown key "x"; a definition file has service, services, check and checks',
  ]);
});

describe("a mistake is reported with its line and cause", () => {
  test.each([
    ['{"service": {"name": "a"}', "line 1: the { of this line has no }"],
    [
      '{"Port": 80,\n"Name": "web"}',
      'line 2: a definition must be wrapped in its kind; write {"service": {…}}',
    ],
    ['service {\n name = "a"\n prot = 80 }', 'line 3: unknown field "prot"'],
    ["service {\n port = 80 }", "line 1: Missing service name"],
    ['service {\n name = "a"\n port = 80\n port = 81 }', "line 4: port is set twice"],
    ['service {\n name = "a"\n weights {\n pasing = 10 } }', 'line 4: unknown field "pasing"'],
    ['service { name = "a" tagged_addresses { lan {\n adress = "x" } } }', 'line 2: unknown field "adress"'],
    [
      'service { name = "a" proxy { upstreams {\n destination = "x" } } }',
      'line 2: unknown field "destination"',
    ],
    [
      'service { name = "a" proxy { upstreams {\n local_bind_port = "1" } } }',
      "line 2: proxy.upstreams.localbindport must be a whole",
    ],
    ['service = "web"', "line 1: service must be { … }"],
    ['check {\n name = "a"\n ttl = 60 }', 'line 3: ttl is 60 nanoseconds; write "60s"'],
    ['check {\n name = "a"\n ttl = "60" }', 'line 3: time: invalid duration "60" for ttl'],
    [
      'check {\n name = "a"\n interval = "9s"\n script = "test -e /x" }',
      'line 4: Heddle does not support script in a check; write args: ["/bin/sh","-c","test -e /x"]',
    ],
    ['check {\n name = "a" }', "line 1: Invalid check: TTL must be > 0"],
  ])("%j", (text, message) => {
    const { ids, errors } = read(text);
    expect(ids).toEqual([]);
    expect(errors[0]).toContain(message);
  });
});

test.each([
  ['meta { checks = "1" ports = "2" token = "3" }', { meta: { checks: "1", ports: "2", token: "3" } }],
  ['meta = [{ a = "1" }] weights = [{ passing = 3 }]', { meta: { a: "1" }, weights: { passing: 3 } }],
  ['Token = "x" check = [{ id = "1" ttl = "9s" token = "x" }]', { checks: [{ id: "1" }] }],
  ['check { id = "1" ttl = "9s" } check { id = "2" ttl = "9s" }', { checks: [{ id: "1" }, { id: "2" }] }],
  ["meta { a = <<EOF \ntext\nEOF\n}", { meta: { a: "text\n" } }],
  [
    'tagged_addresses = [{ lan = [{ address = "10.0.0.1" }] }]',
    { taggedAddresses: { lan: { address: "10.0.0.1" } } },
  ],
  ['locality = [{ region = "eu" }]', { locality: { region: "eu" } }],
  ["check = null checks = null meta = []", { checks: [] }],
])("a service with %s", (fields, service) => {
  expect(read(`service { name = "a" ${fields} }`)).toMatchObject({ definitions: [{ service }], errors: [] });
});

test("null defines nothing", () => {
  expect(read('{"service": null, "checks": null}')).toMatchObject({ ids: [], errors: [] });
});

test.each([
  [
    "blocks",
    `proxy {
       destination_service_name = "web"
       upstreams { destination_name = "db" local_bind_port = 5432 mesh_gateway { mode = "local" } }
       expose { paths { path = "/m" local_path_port = 80 } }
       config { max_conns = 0 }
     }`,
  ],
  [
    "the lists of a converter",
    `"proxy": [{
       "destination_service_name": "web",
       "upstreams": [{"destination_name": "db", "local_bind_port": 5432, "mesh_gateway": [{"mode": "local"}]}],
       "expose": [{"paths": [{"path": "/m", "local_path_port": 80}]}],
       "config": [{"max_conns": 0}]
     }]`,
  ],
])("a proxy in %s gets Consul's names and shapes, except in its own configuration", (_, proxy) => {
  const [definition] = read(`service { name = "p" kind = "connect-proxy" port = 1 ${proxy} }`).definitions;
  expect(definition).toHaveProperty("service.proxy", {
    DestinationServiceName: "web",
    Upstreams: [{ DestinationName: "db", LocalBindPort: 5432, MeshGateway: { Mode: "local" } }],
    Expose: { Paths: [{ Path: "/m", LocalPathPort: 80 }] },
    Config: { max_conns: 0 },
  });
});

test("settings of a current Consul agent are not errors", () => {
  const text = 'raft_logstore { backend = "wal" }\nlocality { region = "eu" }\nexperiments = []';
  expect(readDefinitions(path, text)).toMatchObject({
    errors: [],
    settings: ["raft_logstore", "locality", "experiments"],
  });
});

test.each([
  [
    "services",
    'service { name = "a" }\n',
    "line 4097: the node would exceed servicesMax; raise limits.services",
  ],
  ["wrong services", "service { }\n", "line 4097: the node would exceed servicesMax"],
  [
    "checks of services",
    'service { name = "a" checks = [{ ttl = "9s" }, { ttl = "9s" }] }\n',
    "line 2049: the node would exceed checksMax",
  ],
  ["unknown keys", "x = 1\n", 'line 1: unknown key "x"'],
])("a file with very many %s has one error", (_, line, message) => {
  expect(read(line.repeat(20_000))).toMatchObject({ ids: [], errors: [expect.stringContaining(message)] });
});
