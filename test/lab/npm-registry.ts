/**
 * An npm registry that serves only the packages in this checkout's `node_modules`, so that npm can install
 * Heddle offline. It serves one metadata document and one archive per package.
 */
import { spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { projectRoot } from "../rules/source-files.ts";

interface Locked {
  readonly version: string;
  readonly cpu?: readonly string[];
  readonly os?: readonly string[];
}

export class NpmRegistry {
  readonly #server: Server;
  readonly #locked: Readonly<Record<string, Locked>>;

  private constructor() {
    const lock = JSON.parse(readFileSync(join(projectRoot, "package-lock.json"), "utf8"));
    this.#locked = lock.packages;
    this.#server = createServer((request, response) => {
      const path = decodeURIComponent(request.url ?? "");
      const [, name = "", archive] = /^\/(.+?)(\/-\/.*)?$/.exec(path) ?? [];
      const locked = this.#locked[`node_modules/${name}`];
      const folder = join(projectRoot, "node_modules", name);
      if (!locked || (archive && !existsSync(folder))) {
        response.writeHead(404).end("{}");
      } else if (archive) {
        // npm also accepts uncompressed archives.
        const tar = ["-c", "--transform", "s,^\\.,package,", "--exclude=./include", "--exclude=./share", "."];
        spawn("tar", ["-C", folder, ...tar], { stdio: ["ignore", "pipe", "inherit"] }).stdout.pipe(response);
      } else {
        const { version, cpu, os } = locked;
        const dist = { tarball: `${this.url}${name}/-/${version}.tgz` };
        const versions = { [version]: { name, version, cpu, os, dist } };
        response.end(JSON.stringify({ name, versions, "dist-tags": { latest: version } }));
      }
    });
  }

  static async start(): Promise<NpmRegistry> {
    const registry = new NpmRegistry();
    await new Promise<void>((resolve) => registry.#server.listen(0, "127.0.0.1", resolve));
    return registry;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  /**
   * Returns the project's lock file for this registry, whose archives have other checksums. The packages of this machine's
   * architecture stand in for those of the other one.
   */
  lockFile(): string {
    const packages = Object.entries(this.#locked).map(([path, locked]) => {
      const name = path.replace("node_modules/", "").replace(/(?<=linux-)(?:x64|arm64)$/, process.arch);
      const resolved = `${this.url}${name}/-/${locked.version}.tgz`;
      return [path, path === "" ? locked : { ...locked, resolved, integrity: undefined }];
    });
    return JSON.stringify({ lockfileVersion: 3, packages: Object.fromEntries(packages) });
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
