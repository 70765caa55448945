/** Names of containers: full names work everywhere, short names only within the same network. */
import { describe, expect, test } from "vitest";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { testResolver } from "../../test/fixtures/resolver.ts";
import { rcodes, typeNumber } from "../wire/numbers.ts";

const web = parseIp("10.1.0.5");
const web6 = parseIp("fd00::5");
const inShop = parseIp("10.1.0.9");
const inBack = parseIp("10.2.0.9");
const inBoth = parseIp("10.1.0.10");
const ofDocker = parseIp("10.1.0.11");
const dockerClient = {
  networks: [
    { name: "back", dockerName: "App.back" },
    { name: "shop", dockerName: "app_default" },
  ],
  links: [{ alias: "www", name: "web" }],
};
const dottedNames = ["s3.example.org", "nas.home.arpa", "web.service.consul"];

function setUp(catalog = new MemoryCatalog()) {
  for (const name of dottedNames) catalog.setContainer(name, "shop", [web]);
  catalog.setContainer("both", "shop", [web]);
  catalog.setContainer("both", "back", [inBack]);
  catalog.setContainer("web", "shop", [web, web6]);
  catalog.setContainer("db", "back", [parseIp("10.2.0.5")]);
  catalog.setReverse(web, [{ kind: "container", name: "web.shop", datacenter: "dc1" }]);
  const networks = new Map([
    [inShop, ["shop"]],
    [inBack, ["back"]],
    [inBoth, ["shop", "back"]],
    [ofDocker, ["shop", "back"]],
  ]);
  const resolver = testResolver(catalog, {
    domains: ["consul", "heddle"],
    neighbours: {
      networksOf: (client) => networks.get(client) ?? [],
      dockerClientAt: (client) => (client === ofDocker ? dockerClient : undefined),
      hasDottedName: (network, name) => network === "shop" && dottedNames.includes(name),
    },
  });
  return async (name: string, client?: Ip, type = "A") => {
    const result = await resolver.resolve({ name, type: typeNumber(type) ?? 0, class: 1 }, client);
    if (!result) return undefined;
    const shown = result.answers.map(({ data }) =>
      data.kind === "A" || data.kind === "AAAA"
        ? data.address
        : data.kind === "PTR"
          ? data.target
          : data.kind,
    );
    return { ...result, shown };
  };
}

describe("a container's full name", () => {
  test.each(["web.shop.docker.heddle", "web.shop.docker.consul", "WEB.Shop.docker.dc1.consul"])(
    "%s is answered for every client",
    async (name) => {
      const ask = setUp();
      expect((await ask(name))?.shown).toEqual([web]);
      expect((await ask(name, inBack, "AAAA"))?.shown).toEqual([web6]);
    },
  );

  test.each(["api.shop.docker.heddle", "web.back.docker.heddle", "web.shop.docker.dc9.heddle"])(
    "%s does not exist",
    async (name) => {
      expect((await setUp()(name))?.rcode).toBe(rcodes.NXDOMAIN);
    },
  );

  test("is the result of a reverse lookup of its address", async () => {
    expect((await setUp()("5.0.1.10.in-addr.arpa", undefined, "PTR"))?.shown).toEqual([
      "web.shop.docker.dc1.consul",
    ]);
  });
});

describe("a container's short name", () => {
  test.each(["web", "WEB", "web.shop"])("%s is answered for containers in the same network", async (name) => {
    const ask = setUp();
    expect((await ask(name, inShop))?.shown).toEqual([web]);
    expect((await ask(name, inBoth))?.shown).toEqual([web]);
  });

  test("is treated as foreign for clients outside the network", async () => {
    const ask = setUp();
    expect(await ask("web", inBack)).toBeUndefined();
    expect(await ask("web.shop", inBack)).toBeUndefined();
    expect(await ask("web.back", inBoth)).toBeUndefined();
    expect(await ask("web", parseIp("192.0.2.1"))).toBeUndefined();
    expect(await ask("web")).toBeUndefined();
  });

  test("is treated as foreign when the container does not exist, since another server may know it", async () => {
    expect(await setUp()("api", inShop)).toBeUndefined();
  });

  test("without an address of the requested family gives NODATA and is not treated as foreign", async () => {
    const answer = await setUp()("db", inBack, "AAAA");
    expect(answer?.rcode).toBe(rcodes.NOERROR);
    expect(answer?.shown).toEqual([]);
    expect(answer?.authorities).toHaveLength(1);
  });

  test("is never cached, as the answer depends on the client", async () => {
    expect((await setUp()("web", inShop))?.dependsOn).toEqual([]);
  });
});

describe("a name with a dot", () => {
  test.each([...dottedNames, "S3.Example.org.shop"])("%s is answered in its network only", async (name) => {
    const ask = setUp();
    expect((await ask(name, inShop))?.shown).toEqual([web]);
    expect((await ask(name, inBack))?.shown ?? []).toEqual([]);
  });

  test("hides the addresses of the outside name, but not its other records", async () => {
    const ask = setUp();
    for (const type of ["AAAA", "MX", "HTTPS"])
      expect((await ask("s3.example.org", inShop, type))?.shown).toEqual([]);
    expect(await ask("s3.example.org", inShop, "TXT")).toBeUndefined();
  });

  test("that no container has is foreign without a lookup in the catalog", async () => {
    const catalog = new MemoryCatalog();
    catalog.container = () => expect.unreachable();
    expect(await setUp(catalog)("www.example.org", ofDocker)).toBeUndefined();
  });
});

describe("a container of Docker", () => {
  test.each(["web.app_default", "web.shop", "www", "www.app_default"])("finds %s", async (name) => {
    expect((await setUp()(name, ofDocker))?.shown).toEqual([web]);
  });

  test("gets the containers of the first network that has the name", async () => {
    const ask = setUp();
    expect((await ask("both", ofDocker))?.shown).toEqual([inBack]);
    expect((await ask("both.app.back", ofDocker))?.shown).toEqual([inBack]);
    expect((await ask("both", inBoth))?.shown).toEqual([web, inBack]);
  });

  test("gets Docker's reverse name, which no cached response hides", async () => {
    const ask = setUp();
    expect((await ask("5.0.1.10.in-addr.arpa", ofDocker, "PTR"))?.shown).toEqual(["web.app_default"]);
    expect((await ask("5.0.1.10.in-addr.arpa", inShop, "PTR"))?.dependsOn).toEqual([]);
  });
});

describe("a name of the LAN", () => {
  const question = { name: "nas", type: typeNumber("A") ?? 0, class: 1 };
  const neighbours = { networksOf: () => ["shop"] };

  test("is forwarded although the catalog cannot tell whether a container has it", async () => {
    const catalog = new MemoryCatalog();
    catalog.container = () => {
      throw new Error("no server");
    };
    const resolver = testResolver(catalog, { neighbours });
    expect(await resolver.resolve(question, inShop, undefined, async () => "exists")).toBeUndefined();
    await expect(resolver.resolve(question, inShop, undefined, async () => "missing")).rejects.toThrow(
      "no server",
    );
  });
});
