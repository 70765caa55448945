/**
 * The owners outside of the catalog that this node can serve, such as Services of Kubernetes. A file in the run directory
 * keeps them, so a restart of the agent withdraws nothing while their source is out of reach, and a reboot forgets them.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { replaceFile } from "../../../../base/files/index.ts";
import { readReport } from "../../../../daemon/process/index.ts";

export interface Offer {
  /** Another program balances these ports. All others are refused. */
  readonly ports: readonly number[];
  /** The reason why this node must not announce the address. It completes "node h1 …". */
  readonly obstacle?: string;
  readonly fix?: string | undefined;
}

/** By owner. */
export type Offers = ReadonlyMap<string, Offer>;

const stored = z.array(
  z.tuple([
    z.string(),
    z.object({
      ports: z.array(z.int().min(1).max(65_535)),
      obstacle: z.string().exactOptional(),
      fix: z.string().optional(),
    }),
  ]),
);

export function offersFile(runDir: string): string {
  return join(runDir, "public-offers.json");
}

/** A damaged file counts as empty. */
export function readOffers(file: string): Offers {
  return new Map(existsSync(file) ? readReport(stored, readFileSync(file, "utf8")) : []);
}

/** @throws errors of the file system */
export function writeOffers(file: string, offers: Offers): void {
  if (offers.size === 0) rmSync(file, { force: true });
  else replaceFile(file, JSON.stringify([...offers]), 0o600);
}
