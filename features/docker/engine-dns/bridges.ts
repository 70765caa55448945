/**
 * The subnets of a Docker Engine's own bridges, whose containers may look up outside names through Heddle. A reply goes to
 * its source address and so into the bridge, which makes a forged source useless to another host.
 *
 * The subnets come from the kernel, because an engine starts containers before it serves its API, as at every boot. Only
 * bridges with a name of the user's choice must be learned from the engine, and the caller stores those names.
 *
 * Cost: one getifaddrs(3) per `freshMs` while queries arrive, or per `missMs` while unknown clients ask or a container
 * has just started.
 */
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { type Cidr, cidrContains, cidrFromIp, type Ip, parseIpWithPrefix } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";

export interface Bridge {
  readonly link: string;
  readonly subnet: Cidr;
}

const generatedName = /^(docker0|br-[0-9a-f]{12})$/;
const freshMs = 10_000;
const missMs = 100;

export class EngineBridges {
  /** The values of the option `com.docker.network.bridge.name`. */
  chosenNames: readonly string[] = [];
  readonly #clock: Clock;
  readonly #interfaces: () => NodeJS.Dict<readonly NetworkInterfaceInfo[]>;
  #bridges: readonly Bridge[] = [];
  #readAtMs = Number.NEGATIVE_INFINITY;
  #joinedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, interfaces = networkInterfaces) {
    this.#clock = clock;
    this.#interfaces = interfaces;
  }

  /** Returns the bridges that have a running container. */
  list(): readonly Bridge[] {
    return this.#read(this.#clock.monotonicMs() - this.#joinedAtMs < freshMs ? missMs : freshMs);
  }

  /** Call it when a container has joined a network, whose bridge is then about to appear in `list`. */
  noteJoin(): void {
    this.#joinedAtMs = this.#clock.monotonicMs();
  }

  /** Returns the subnets as they were last read. */
  subnets(): readonly Cidr[] {
    return this.#bridges.map(({ subnet }) => subnet);
  }

  has(client: Ip): boolean {
    const isOnBridge = ({ subnet }: Bridge) => cidrContains(subnet, client);
    return this.#read(freshMs).some(isOnBridge) || this.#read(missMs).some(isOnBridge);
  }

  #read(ageMaxMs: number): readonly Bridge[] {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#readAtMs < ageMaxMs) return this.#bridges;
    this.#readAtMs = nowMs;
    try {
      this.#bridges = Object.entries(this.#interfaces())
        .filter(([link]) => generatedName.test(link) || this.chosenNames.includes(link))
        .flatMap(([link, addresses = []]) =>
          addresses.flatMap(({ family, cidr }) => {
            if (family !== "IPv4" || !cidr) return [];
            const { ip, prefix } = parseIpWithPrefix(cidr);
            return { link, subnet: cidrFromIp(ip, prefix) };
          }),
        );
    } catch {
      // The process has no descriptor left, which the row `descriptors` reports.
    }
    return this.#bridges;
  }
}
