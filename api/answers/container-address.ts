/** Finds a container or pod by its name. Only its node knows the name, so the server asks all nodes. */
import { FabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import type { ContainerList } from "../heddle/addresses.ts";

export interface JsonClient {
  /** Returns the body of the response. @throws the server's error */
  json<T>(method: string, path: string, body?: unknown): Promise<T>;
}

/** Holders that the error of an ambiguous name lists. */
const listedMax = 4;

/** Returns an address of the only container with this name, IPv4 if it has one. @throws CLI_NOT_FOUND, CLI_USAGE */
export async function containerAddress(client: JsonClient, name: string): Promise<string> {
  const { containers, unobserved } = await client.json<ContainerList>("GET", "/v1/heddle/containers");
  const found = containers
    .filter(({ container }) => container?.name === name)
    .flatMap(({ node, addresses }) => {
      const address = addresses.find((each) => !each.includes(":")) ?? addresses[0];
      return address === undefined ? [] : [{ node, address }];
    });
  const [only, ...others] = found;
  if (only && others.length === 0) return only.address;
  const operation = `find container ${JSON.stringify(name)}`;
  if (only) {
    const places = found.slice(0, listedMax).map(({ node, address }) => `${address} on ${node}`);
    throw new FabricError(
      "CLI_USAGE",
      `${operation}: ${found.length} interfaces have this name (${places.join(", ")}); use an address`,
    );
  }
  const gap =
    unobserved.length > 0 ? `, but ${count(unobserved.length, "node was", "nodes were")} not observed` : "";
  throw new FabricError(
    "CLI_NOT_FOUND",
    `${operation}: no container has this name${gap}; \`heddle network show NETWORK\` lists them, pods as NAMESPACE/NAME`,
  );
}
