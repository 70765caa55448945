/** The files in which a host remembers its move, so that it starts on the right side without Consul and without a server. */
import { existsSync } from "node:fs";
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { makeDirectory, readText, writeWhole } from "../../../base/files/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { stageShape } from "../messages.ts";
import { type ConsulSettings, settingsShape } from "./consul-settings.ts";
import { movePaths } from "./places.ts";

/** By the keys of the configuration file. */
export type FollowedSettings = Readonly<Record<string, string | readonly string[] | undefined>>;

const accessShape = z.object({
  /** `http://IP:PORT` or `https://IP:PORT`, with an IPv4 address of this host. */
  url: z.url(),
  token: z.string(),
  /** Paths, for a Consul that verifies its clients. */
  clientCert: z.string().optional(),
  clientKey: z.string().optional(),
});
export type ConsulAccess = z.infer<typeof accessShape>;

const progressShape = z.object({
  stage: stageShape,
  round: z.int(),
  /** The registrations that came from Consul, as `service ID` and `check ID`. A copy removes no others. */
  copied: z.array(z.string()),
  /** The digest of the definition files at the last copy from Consul. */
  filesDigest: z.string().optional(),
  /** The systemd unit that last ran Consul. */
  unit: z.string().optional(),
});
export type Progress = z.infer<typeof progressShape>;

/** The methods throw FILES_READ_FAILED and FILES_WRITE_FAILED. */
export class MoveFiles {
  readonly paths: ReturnType<typeof movePaths>;

  constructor(dataDir: string) {
    this.paths = movePaths(dataDir);
  }

  access(): ConsulAccess | undefined {
    return readFile(this.paths.access, accessShape);
  }

  settings(): ConsulSettings | undefined {
    return readFile(this.paths.settings, settingsShape);
  }

  followed(): FollowedSettings {
    return readFile(this.paths.followed, z.record(z.string(), z.string().or(z.array(z.string())))) ?? {};
  }

  progress(): Progress {
    return readFile(this.paths.progress, progressShape) ?? { stage: "beside", round: 0, copied: [] };
  }

  /** The text is on the disk when this returns. */
  write(file: Exclude<keyof MoveFiles["paths"], "folder">, content: string | object): void {
    makeDirectory(this.paths.folder, 0o700);
    const text = typeof content === "string" ? content : JSON.stringify(content);
    writeWhole(this.paths[file], `${text}\n`, 0o600);
  }
}

function readFile<T>(path: string, shape: z.ZodType<T>): T | undefined {
  if (!existsSync(path)) return undefined;
  const { data } = shape.safeParse(parseJson(readText("", path)));
  if (data) return data;
  throw new FabricError("FILES_READ_FAILED", `read ${path}: the file is damaged`, {
    fix: "delete it, and repeat the set-up of this host",
  });
}
