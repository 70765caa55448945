/** Something that an operator or another program has added to a host. */
import { hash } from "node:crypto";
import { Random } from "../../chaos/simulation/random.ts";
import type { Site } from "../site.ts";

export interface Part {
  /** Unique. The part's chances depend on it, so a new name gives other hosts. */
  readonly name: string;
  /** The cache must serve all routes of a host that has only such parts. With any other part, it may step aside. */
  readonly isServed: boolean;
  /** A host has at most one part per slot. */
  readonly slot?: string;
  /** A script that fails in an empty namespace if the kernel lacks what the part needs. */
  readonly probe?: string;
  /** Must take the same choices for both twins, so only from `random`. */
  apply(site: Site, random: Random): void;
}

/** Each name has numbers of its own, so a new part in the catalogue changes few hosts, and only by itself. */
export function randomOf(seed: number, name: string): Random {
  return new Random(hash("sha256", `${seed} ${name}`, "buffer").readInt32BE());
}
