/** The addresses of the servers, towards which a host chooses its own. A name is resolved once, in the background. */
import { lookup } from "node:dns/promises";
import { type Ip, isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { isSocket, splitHostPort } from "../../../control/index.ts";

/** Returns the hosts of addresses in the form of `--server`. */
export function hostsOf(servers: readonly string[]): readonly string[] {
  return servers.flatMap((server) => (isSocket(server) ? [] : splitHostPort(server).host));
}

export class FabricHosts {
  readonly #resolved = new Map<string, readonly Ip[]>();
  readonly #hosts: readonly string[];
  #resolving: Promise<boolean> | undefined;

  constructor(hosts: readonly string[]) {
    this.#hosts = hosts;
  }

  get addresses(): readonly Ip[] {
    const all = this.#hosts.flatMap((host) =>
      isIp(host) ? parseIp(host) : (this.#resolved.get(host) ?? []),
    );
    return all.filter((ip) => !isLoopback(ip));
  }

  /** True while there are only names, and none of them is resolved. */
  get isUnknown(): boolean {
    return this.#hosts.length > 0 && this.#names().length === this.#hosts.length;
  }

  /** Returns true if a further name is resolved. Never rejects. */
  resolve(): Promise<boolean> {
    const lookUp = async (name: string) => {
      const found = await lookup(name, { all: true });
      this.#resolved.set(
        name,
        found
          .map(({ address }) => address)
          .filter(isIp)
          .map(parseIp),
      );
    };
    this.#resolving ??= Promise.allSettled(this.#names().map(lookUp)).then((results) => {
      this.#resolving = undefined;
      return results.some(({ status }) => status === "fulfilled");
    });
    return this.#resolving;
  }

  #names(): readonly string[] {
    return this.#hosts.filter((host) => !isIp(host) && !this.#resolved.has(host));
  }
}
