/** Deploys stack files in a laboratory's Swarm, with this machine's nginx, Redis, PostgreSQL and Traefik in place of their images. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { taskImage } from "../../lab/engine.ts";
import type { SwarmFabric } from "../../lab/swarm-fabric.ts";

export interface StackFile {
  readonly version: string;
  readonly services: Record<string, { image: string; volumes?: string[]; ports?: object[] }>;
  readonly networks?: Record<string, object | null>;
}

/** Heddle recognizes Traefik by the name of its image. */
const traefikImage = "localhost:1/traefik:lab";
const machineFiles = ["/usr", "/lib", "/lib64", "/etc/passwd", "/etc/group"];

export function stackFile(name: string): StackFile {
  return parse(readFileSync(join(import.meta.dirname, `${name}.yaml`), "utf8")) as StackFile;
}

export class Deployer {
  readonly lab: SwarmFabric;
  readonly #traefik: string;

  /** @param traefik the path of that program */
  constructor(lab: SwarmFabric, traefik: string) {
    this.lab = lab;
    this.#traefik = traefik;
  }

  /** Call it once, when the engines have the image of the tasks. */
  tagImages(): void {
    for (const host of this.lab.hosts) this.lab.docker(host, "tag", taskImage, traefikImage);
  }

  /** Every server closes its port at the stop signal, so a request that arrives later is lost. */
  deploy(file: StackFile, stack: string, variables: Readonly<Record<string, string>> = {}): void {
    const mounts = machineFiles.filter(existsSync).map((path) => `${path}:${path}:ro`);
    const services = Object.entries(file.services).map(([name, service]) => {
      const standIn = service.image.startsWith("traefik")
        ? { image: traefikImage, entrypoint: ["/traefik"] }
        : { image: taskImage };
      const volumes = [...(service.volumes ?? []), ...mounts, `${this.#traefik}:/traefik:ro`];
      return [name, { ...service, ...standIn, volumes, stop_signal: "KILL" }] as const;
    });
    const { manager } = this.lab;
    const socket = this.lab.engine(manager).socketPath;
    manager.run(["docker", "stack", "deploy", "--resolve-image=never", "-c", "-", stack], {
      input: JSON.stringify({ ...file, services: Object.fromEntries(services) }),
      env: { DOCKER_HOST: `unix://${socket}`, DOCKER_SOCKET: socket, STAGE: stack, ...variables },
    });
  }

  /** Removes all services, and makes all nodes active. */
  async clear(): Promise<void> {
    const { lab } = this;
    const list = (kind: string) => lab.docker(lab.manager, kind, "ls", "-q").split("\n").filter(Boolean);
    const services = list("service");
    if (services.length > 0) lab.docker(lab.manager, "service", "rm", ...services);
    for (const node of list("node")) lab.docker(lab.manager, "node", "update", "--availability=active", node);
    for (const host of lab.hosts)
      await lab.until("the end of the tasks", () => lab.docker(host, "ps", "-q") === "");
  }
}
