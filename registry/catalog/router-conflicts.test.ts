import { expect, test } from "vitest";
import type { ServiceInstance } from "../model.ts";
import { routerConflicts } from "./router-conflicts.ts";

/** Each list has the tags of one instance, without `traefik.`. The tag `down` makes it critical. */
function conflictsOf(...instances: readonly (readonly string[])[]): readonly string[] {
  const all = instances.map((tags) => ({
    service: { name: "web", tags: ["enable=true", ...tags].map((tag) => `traefik.${tag}`) },
    checks: [{ status: tags.includes("down") ? "critical" : "passing" }],
  })) as unknown as ServiceInstance[];
  const registry = { serviceNames: () => new Map([["web", ["traefik.enable=true"]]]), service: () => all };
  return routerConflicts(registry).map(({ subject, setting }) => `${subject}: ${setting}`);
}

test("a setting that differs or is missing is named once", () => {
  expect(
    conflictsOf(["http.routers.a.rule=x"], ["http.routers.a.rule=y"], ["http.routers.a.rule=z"]),
  ).toEqual(["router a: rule"]);
  expect(conflictsOf(["tcp.routers.a.rule=x", "tcp.routers.a.tls=true"], ["tcp.routers.a.rule=x"])).toEqual([
    "TCP router a: tls",
  ]);
  expect(
    conflictsOf(["http.middlewares.m.retry.attempts=2"], ["http.middlewares.m.retry.attempts=3"]),
  ).toEqual(["middleware m: retry.attempts"]);
});

test("equal settings, other routers and instances that Traefik leaves out are no conflict", () => {
  const rule = "http.routers.a.rule=x";
  expect(
    conflictsOf(
      [rule],
      ["HTTP.Routers.a.Rule=x"],
      ["http.routers.b.rule=y"],
      ["http.routers.a.rule=y", "down"],
    ),
  ).toEqual([]);
});

test("a router's service counts also where Traefik derives it", () => {
  const rule = "http.routers.a.rule=x";
  const port = (service: string) => `http.services.${service}.loadbalancer.server.port=80`;
  expect(conflictsOf([rule, port("one")], [rule, port("two")])).toEqual(["router a: service"]);
  expect(conflictsOf([rule], [rule, "http.routers.a.service=web", port("web"), port("other")])).toEqual([]);
});

test("the instances of a service may differ only in their servers", () => {
  const of = (setting: string) => `http.services.s.loadbalancer.${setting}`;
  expect(conflictsOf([of("server.port=80")], [of("server.port=81"), of("server.weight=2")])).toEqual([]);
  expect(conflictsOf([of("server.port=80")], [of("sticky.cookie=true")])).toEqual([
    "service s: loadbalancer.sticky.cookie",
  ]);
});

test("routers of different tenants do not conflict", () => {
  const tagsOf = (name: string) => ["traefik.enable=true", `traefik.http.routers.web.rule=Host(\`${name}\`)`];
  const registry = {
    serviceNames: () => new Map(["physics-web", "genomics-web"].map((name) => [name, tagsOf(name)])),
    service: (name: string) =>
      [{ service: { name, tags: tagsOf(name) }, checks: [] }] as unknown as ServiceInstance[],
  };
  expect(routerConflicts(registry)).toHaveLength(1);
  expect(routerConflicts(registry, (name) => name.split("-")[0])).toEqual([]);
});
