/** The built-in modules: their output for different services, and how they treat the operator's own configuration. */
import { describe, expect, test } from "vitest";
import type { Fabric, Instance } from "../author.ts";
import { identifier, parseFrontends, serversOf } from "./frontend.ts";
import { haproxy, withSection } from "./haproxy.ts";
import { nginx } from "./nginx.ts";

function instance(address: string, changes: Partial<Instance> = {}): Instance {
  const port = changes.port ?? 80;
  return {
    id: address,
    service: "web",
    node: "n1",
    address,
    port,
    hostPort: `${address}:${port}`,
    ports: {},
    tags: [],
    meta: {},
    status: "passing",
    weight: 1,
    ...changes,
  };
}

const fabricOf = (instances: readonly Instance[]) => ({ service: () => instances }) as unknown as Fabric;
const web = parseFrontends(["web=8080"]);

describe("haproxy()", () => {
  test("appends a section to the configuration, and replaces it later", async () => {
    const own = "global\n  maxconn 100\n";
    const first = await haproxy(web, {}, () => own)(fabricOf([instance("10.0.0.1")]));
    expect(first).toContain("  server 10.0.0.1:80 10.0.0.1:80 check weight 1\n");
    expect(first).toMatch(/^global\n {2}maxconn 100\n# heddle: begin.*\nfrontend heddle:web\n/);
    const edited = `${first}listen mine\n`;
    const second = await haproxy(web, {}, () => edited)(fabricOf([instance("10.0.0.2")]));
    expect(second).toBe(edited.replaceAll("10.0.0.1", "10.0.0.2"));
  });

  test.each([
    ["CR LF", (text: string) => text.replaceAll("\n", "\r\n")],
    ["blanks around the comments", (text: string) => text.replace(/^# heddle.*/gm, "\t$& ")],
    ["no final line break", (text: string) => text.trimEnd()],
  ])("finds its section in a file that was saved with %s", (_how, saved) => {
    const own = "# caf\udce9\nglobal\n";
    expect(withSection(saved(withSection(own, "a\nb")), "c\nd")).toBe(saved(withSection(own, "c\nd")));
  });

  test("gives the service's name to the backend, and another one to the frontend", async () => {
    const text = String(await haproxy(web, {}, () => undefined)(fabricOf([])));
    expect(text.match(/^(?:front|back)end .*/gm)).toEqual(["frontend heddle:web", "backend web"]);
  });

  test("refuses half a section", () => {
    const text = withSection("", "x");
    expect(() => withSection(text.replace("# heddle: end", ""), "y")).toThrow(/only one of/);
  });
});

describe("nginx()", () => {
  test("writes an upstream and a server", async () => {
    const text = await nginx(web, {})(fabricOf([instance("10.0.0.1", { weight: 3 })]));
    expect(text).toMatch(/upstream web \{[^}]*server 10\.0\.0\.1:80 weight=3;/);
    expect(text).toContain("listen 8080 default_server;");
  });

  test("has a server that is down for an empty service, because nginx needs one", async () => {
    expect(await nginx(web, { allowNone: true })(fabricOf([]))).toContain("server 127.0.0.1:1 down;");
  });
});

describe("serversOf()", () => {
  test("returns one server per address and port", () => {
    const twice = [instance("10.0.0.1"), instance("10.0.0.1")];
    expect(serversOf(twice)).toEqual([{ hostPort: "10.0.0.1:80", weight: 1 }]);
  });

  test("scales weights to what both formats accept", () => {
    const weights = [65_535, 100, 0].map((weight, at) => instance(`10.0.0.${at + 1}`, { weight }));
    expect(serversOf(weights).map(({ weight }) => weight)).toEqual([256, 1, 1]);
  });
});

test("parseFrontends() reads a service and its place", () => {
  expect(parseFrontends(["web", "a=b=80", "api=127.0.0.1:81", "v6=[::1]:82"])).toEqual([
    { service: "web", host: "", port: 8080 },
    { service: "a=b", host: "", port: 80 },
    { service: "api", host: "127.0.0.1", port: 81 },
    { service: "v6", host: "[::1]", port: 82 },
  ]);
  expect(() => parseFrontends(["web", "api"])).toThrow(/web and api have port 8080.*--service api=8081/);
  for (const text of ["", "web=", "web=0", "web=70000", "web=a b:80"])
    expect(() => parseFrontends([text])).toThrow(/expected NAME, NAME=PORT or NAME=HOST:PORT/);
});

test("identifier() gives different services different names without special characters", () => {
  const names = ["web", "my web", "my_web", "grün", "a;b", 'x"\n'].map(identifier);
  expect(new Set(names).size).toBe(names.length);
  for (const name of names) expect(name).toMatch(/^[\w.-]+$/);
});

test("a service on two ports has one backend", async () => {
  const twice = parseFrontends(["web=80", "web=81"]);
  const fabric = fabricOf([instance("10.0.0.1")]);
  expect(await haproxy(twice, {}, () => undefined)(fabric)).toContain("bind *:80\n  bind *:81\n");
  expect(await nginx(twice, {})(fabric)).toContain(
    "listen 80 default_server;\n  listen 81 default_server;\n",
  );
});
