import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import type { CatalogReader } from "../catalog/catalog-reader.ts";
import type { ContainerDirectory, NameHolder } from "../catalog/container-directory.ts";
import { typeNumbers } from "../wire/numbers.ts";
import { neighbourAddresses } from "./neighbour-addresses.ts";

type Holders = Readonly<Record<string, readonly Partial<NameHolder>[]>>;

/** Asks as a container of the project `prod` in the networks `proxy` and `own`. `byNetwork` has the holders of `db`. */
function lookUp(name: string, byNetwork: Holders, stable: readonly string[] = []) {
  const holders = (name: string, network: string) => (name === "db" && byNetwork[network]) || [];
  const catalog = {
    container(name: string, network: string, _datacenter: string, project: string) {
      const own = holders(name, network).filter((each) => each.project === project);
      return (own.length > 0 ? own : holders(name, network)).flatMap(({ address }) => address ?? []);
    },
  } as unknown as CatalogReader;
  const containers = {
    holders: async (name: string, network: string) => holders(name, network),
    stableAddresses: async () => stable,
  } as unknown as ContainerDirectory;
  const networks = ["proxy", "own"];
  const docker = { project: "prod", networks: networks.map((name) => ({ name, dockerName: name })) };
  return neighbourAddresses(
    {
      neighbours: { networksOf: () => networks, dockerClientAt: () => docker },
      catalog,
      containers,
      datacenter: "dc1",
    },
    { name, type: typeNumbers.A, client: parseIp("10.1.0.9"), outside: undefined, mayWait: false },
  );
}

const proxy = [{ project: "test", address: "10.1.0.2" }];

test("a name of the own project hides that of another one in an earlier network, also without a container", async () => {
  expect(await lookUp("db", { proxy, own: [{ project: "prod", address: "10.2.0.2" }] })).toEqual([
    "10.2.0.2",
  ]);
  expect(await lookUp("db", { proxy, own: [{ project: "prod", isClaim: true }] })).toEqual([]);
  expect(await lookUp("db", { proxy })).toEqual(["10.1.0.2"]);
});

test("a service's name leads to its address in the families of its tasks, or else to the tasks", async () => {
  const own = ["10.2.0.2", "10.2.0.3"].map((address) => ({ address, isTask: true, balancedAs: "prod_db" }));
  const stable = ["240.72.0.1", "fd72::1"];
  expect(await lookUp("db", { own }, stable)).toEqual(["240.72.0.1"]);
  expect(await lookUp("tasks.db", { own }, stable)).toEqual(["10.2.0.2", "10.2.0.3"]);
  expect(await lookUp("db", { own })).toEqual(["10.2.0.2", "10.2.0.3"]);
});
