/**
 * The HTTP status of an error, which the declaration of its code gives.
 *
 * A read that ends because a process stops gets 500. Consul's Go client repeats the read that watches a lock only after
 * that status, and gives the lock up after any other.
 */
import { FabricError, statusesOf } from "../../base/errors/index.ts";

/** Consul uses 500 for these errors, but the request caused them, so they do not belong in the log. */
export function isRefusal(error: unknown): boolean {
  return (
    error instanceof FabricError &&
    (error.code === "REGISTRY_SESSION_INVALID" || error.code === "API_NO_DATACENTER")
  );
}

export function httpStatusOf(error: unknown): number {
  return error instanceof FabricError ? statusesOf(error.code).http : 500;
}
