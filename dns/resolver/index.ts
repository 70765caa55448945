/** Resolves names of our own domains. */
export type { HealthPolicy, ServiceInstance } from "../catalog/index.ts";
export type { DockerClient, Neighbours } from "./neighbours.ts";
export { Resolver, type ResolverOptions } from "./resolver.ts";
export { parseReverseName } from "./reverse-answers.ts";
