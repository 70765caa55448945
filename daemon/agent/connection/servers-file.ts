/**
 * The file in which an agent keeps the servers that it has learned. It is only a cache: without it, the agent starts with
 * `--server` and learns the others again.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { messageOf } from "../../../base/errors/index.ts";
import { readText, writeWhole } from "../../../base/files/index.ts";
import { serverPlaceShape } from "../../../control/index.ts";
import { learningLimits } from "../../process/limits.ts";
import type { Log } from "../../process/log.ts";
import { readReport } from "../../process/status/shares.ts";

const savedShape = z.object({
  /** The fabric in the node's certificate; empty without one. */
  fabric: z.string(),
  storeId: z.string(),
  /** The addresses of `--server` through which the agent came to these servers. */
  configured: z.array(z.string()).readonly(),
  servers: z
    .array(
      serverPlaceShape.extend({
        /** True if the agent reaches the server at `address`. */
        isVerified: z.boolean(),
        /** True if it does so at `publicAddress` instead. */
        isPublicVerified: z.literal(true).exactOptional(),
        /** The one of `otherAddresses` at which it does so instead. */
        verifiedAt: z.string().exactOptional(),
      }),
    )
    .max(learningLimits.learnedServersMax),
});

export type SavedServers = z.infer<typeof savedShape>;

export function serversPath(dataDir: string): string {
  return join(dataDir, "servers.json");
}

export class ServersFile {
  readonly #path: string;
  /** Content of the file as far as it is known; empty if there is no file. */
  #text: string | undefined;

  constructor(dataDir: string) {
    this.#path = serversPath(dataDir);
  }

  /** Returns undefined if the file is missing or damaged. */
  load(log: Pick<Log, "warn">): SavedServers | undefined {
    let reason = "it is damaged";
    try {
      this.#text = existsSync(this.#path) ? readText("the list of servers", this.#path) : "";
    } catch (error) {
      reason = messageOf(error);
    }
    const saved = readReport(savedShape, this.#text);
    if (!saved && this.#text !== "")
      log.warn({ path: this.#path, reason }, "ignoring the saved list of servers; the agent learns it again");
    return saved;
  }

  /** Writes the file if its content changes; undefined removes it. @throws FILES_WRITE_FAILED */
  save(servers: SavedServers | undefined): void {
    const text = servers ? `${JSON.stringify(servers)}\n` : "";
    if (text === this.#text && existsSync(this.#path) === (text !== "")) return;
    if (servers) writeWhole(this.#path, text, 0o600);
    else rmSync(this.#path, { force: true });
    this.#text = text;
  }
}
