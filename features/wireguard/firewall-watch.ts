/**
 * Finds out whether the host's firewall forwards containers' packets from the VXLAN device, but not from the WireGuard
 * device. The agents' probes pass such a firewall, so a path that left VXLAN on their word would lose all traffic.
 *
 * Cost: one reading of the filters when encryption begins, and one per `deviceRetryMs` while they drop the packets.
 */
import { type Cidr, cidrNth } from "../../base/addr/index.ts";
import { type Clock, Runner } from "../../base/clock/index.ts";
import { dropOf, type PacketFilter, readFilters, systemHost } from "../../host/index.ts";
import { hostPrefix, vxlanDevice, wireguardLimits } from "../../overlay/index.ts";

export class FirewallWatch {
  readonly #runner: Runner;
  /** Undefined while nothing is watched. */
  #pools: readonly Cidr[] | undefined;
  #verdict: "unknown" | "passes" | "drops" = "unknown";

  constructor(link: string, clock: Clock) {
    this.#runner = new Runner({
      action: "read the firewall's rules for WireGuard",
      clock,
      retryMs: wireguardLimits.deviceRetryMs,
      pass: async () => {
        if (!this.#pools) return;
        const { filters } = await readFilters(systemHost());
        const drops = this.#pools?.some((pool) => filters.some((filter) => dropsOnly(link, filter, pool)));
        this.#verdict = drops ? "drops" : "passes";
        if (drops) this.#runner.requestIn(wireguardLimits.deviceRetryMs);
      },
    });
  }

  get verdict(): "unknown" | "passes" | "drops" {
    return this.#verdict;
  }

  /** Watches for these pools; undefined ends that. */
  follow(pools: readonly Cidr[] | undefined): void {
    const begins = pools && pools.length !== this.#pools?.length;
    if (!this.#pools) this.#verdict = "unknown";
    this.#pools = pools;
    if (begins) this.#runner.request();
  }

  close(): Promise<void> {
    return this.#runner.close();
  }
}

function dropsOnly(link: string, filter: PacketFilter, pool: Cidr): boolean {
  const ends = { from: cidrNth(pool, 0), to: cidrNth(pool, 0), outLink: `${hostPrefix}0123456789ab` };
  const isDropped = (inLink: string) =>
    dropOf(filter, { hook: "forward", protocol: "tcp", port: 8080, inLink, ...ends }) !== undefined;
  return isDropped(link) && !isDropped(vxlanDevice);
}
