import { expect, test } from "vitest";
import { MemoryStore } from "../../../store/index.ts";
import { ImageRequests } from "./image-requests.ts";
import { asRequested, ignoredRequests, isUndecided, ownLabelsOf, requestDigests } from "./requests.ts";

const image = {
  labels: { "heddle.service": "api", "Traefik.enable": "true", SERVICE_TAGS: "a", app: "vendor" },
  environment: { SERVICE_NAME: "api", PATH: "/bin" },
};

function started(labels = {}, environment = {}, from = image) {
  return {
    name: "c",
    labels: { ...from.labels, ...labels },
    environment: { ...from.environment, ...environment },
    fromImage: requestDigests(from),
  };
}

test("asRequested() drops the settings for services that the image brought, and keeps those of the user", () => {
  const { labels, environment } = asRequested(
    started({ "heddle.service": "web" }, { SERVICE_ID: "1" }),
    true,
  );
  expect(labels).toEqual({ "heddle.service": "web", app: "vendor" });
  expect(environment).toEqual({ SERVICE_ID: "1", PATH: "/bin" });
});

test("asRequested() keeps Registrator's variables only on request, apart from the one that prevents a service", () => {
  const container = started({}, { SERVICE_NAME: "web", SERVICE_IGNORE: "1" });
  expect(asRequested(container, false).environment).toEqual({ SERVICE_IGNORE: "1", PATH: "/bin" });
});

test("the user can adopt the settings of an image, and the image cannot do that itself", () => {
  const adoption = { "heddle.from-image": "true" };
  expect(asRequested(started(adoption), true)).toEqual(started(adoption));
  const adopting = { ...image, labels: { ...image.labels, ...adoption } };
  expect(asRequested(started({}, {}, adopting), true).labels).toEqual({ app: "vendor" });
});

test("ownLabelsOf() drops the labels of the image, unless the user adopts them or Compose sets them again", () => {
  expect(ownLabelsOf(started({ tier: "a" }))).toEqual({ tier: "a" });
  expect(ownLabelsOf(started({ "heddle.from-image": "true" }))).toMatchObject(image.labels);
  const service = { "com.docker.compose.service": "web" };
  const ofStart = { "com.docker.compose.config-hash": "1" };
  const built = (more: object) => ({ ...image, labels: { ...image.labels, ...service, ...more } });
  expect(ownLabelsOf(started(ofStart, {}, built({})))).toEqual({ ...ofStart, ...service });
  expect(ownLabelsOf(started({}, {}, built({ ...ofStart, "heddle.from-image": "true" })))).toEqual({});
});

test("isUndecided() holds only if the image would change a service that the user asks for", () => {
  const web = { "heddle.service": "web" };
  const undecided = (own: object, labels: object, environment = {}, readsVariables = false) =>
    isUndecided(started(own, {}, { labels, environment } as typeof image), {
      readsVariables,
      readsTraefik: true,
    });
  const check = { "heddle.check.http": "/up" };
  expect(undecided(web, check)).toBe(true);
  expect(undecided(web, {}, { SERVICE_CHECK_HTTP: "/up" }, true)).toBe(true);
  expect(undecided({ "traefik.enable": "true" }, { "traefik.http.routers.a.middlewares": "login" })).toBe(
    true,
  );

  expect(undecided({}, { ...web, ...check })).toBe(false);
  expect(undecided(web, { "heddle.service": "api", app: "vendor" })).toBe(false);
  expect(undecided(web, {}, { SERVICE_CHECK_HTTP: "/up" })).toBe(false);
  expect(undecided(web, { "traefik.http.routers.a.middlewares": "login" })).toBe(false);
  for (const choice of ["true", "false"])
    expect(undecided({ ...web, "heddle.from-image": choice }, check)).toBe(false);
});

test("ignoredRequests() names only the containers whose services differ", () => {
  const containers = [
    { ...started(), name: "brought" },
    { name: "variable", labels: {}, environment: { SERVICE_NAME: "web" } },
    { name: "typo", labels: { "heddle.service": "web", "heddle.check.htp": "/" }, environment: {} },
    { name: "no service", labels: {}, environment: { SERVICE_PORT: "80" } },
    { name: "label", labels: { "heddle.service": "web" }, environment: {} },
  ];
  const ignored = (readsVariables: boolean) =>
    ignoredRequests(containers, { readsVariables, readsTraefik: false });
  expect(ignored(false)).toEqual({ variables: ["variable"], images: ["brought"], checks: ["typo"] });
  expect(ignored(true)).toEqual({ variables: [], images: ["brought"], checks: ["typo"] });
});

test("an image that the engine has lost is still known after a restart", async () => {
  const journal = new MemoryStore();
  const of = (inspection: unknown, id: string) =>
    new ImageRequests({ read: async () => inspection }, journal, "docker").of(id);
  const digests = await of({ Config: { Labels: image.labels, Env: ["SERVICE_NAME=api"] } }, "one");
  expect(digests).toEqual(requestDigests(image));
  expect(await of(undefined, "one")).toEqual(digests);
  expect(await of(undefined, "other")).toBeUndefined();
});
