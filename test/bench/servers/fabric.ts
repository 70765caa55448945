/** The interface that the benchmark uses for both Heddle and Consul. */
import type { ApiClient } from "../../../api/index.ts";
import type { Host } from "../../lab/host.ts";

/** Each agent serves HTTP on this port of its loopback address, and DNS on port 8600. */
export const httpPort = 8500;

export interface FabricHosts {
  readonly servers: readonly [Host, Host, Host];
  readonly agents: readonly [Host, Host];
}

export interface BenchFabric extends FabricHosts {
  readonly name: "heddle" | "consul";
  /** An ordinary token with a policy, because the rules of a management token need no evaluation. */
  readonly token: string;
  /** The TCP port at which the agents reach a server. */
  readonly serverPort: number;
  /** Where the agents also serve HTTP. */
  readonly sockets: readonly [string, string];
  readonly pids: Readonly<Record<"agents" | "servers" | "etcd", readonly number[]>>;
}

const anonymousTokenId = "00000000-0000-0000-0000-000000000002";
const readNames = 'service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }';
const workload = `key_prefix "bench/" { policy = "write" } session_prefix "" { policy = "write" }
service_prefix "" { policy = "write" } node_prefix "" { policy = "read" } node "bench-outside" { policy = "write" }`;

/** Lets DNS read all names, and returns the token of the load. `admin` has a management token. */
export async function grantRights(admin: ApiClient): Promise<string> {
  await admin.json("PUT", "/v1/acl/policy", { Name: "names", Rules: readNames });
  await admin.json("PUT", "/v1/acl/policy", { Name: "workload", Rules: workload });
  await admin.json("PUT", `/v1/acl/token/${anonymousTokenId}`, { Policies: [{ Name: "names" }] });
  const token = await admin.json<{ SecretID: string }>("PUT", "/v1/acl/token", {
    Policies: [{ Name: "workload" }],
  });
  return token.SecretID;
}
