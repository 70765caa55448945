/** The path monitor of one node, on a network in memory. */
import {
  type Cidr,
  cidrFirst,
  parseCidr,
  parseIp,
  parseMac,
  parseVni,
  subnetAt,
} from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { monitorLimits } from "../../features/paths/monitor/limits.ts";
import type { MonitoredFabric } from "../../features/paths/monitor/monitored-paths.ts";
import { PathMonitor } from "../../features/paths/monitor/path-monitor.ts";
import type { ReceivedReset, SynSegment } from "../../kernel/index.ts";
import type { RemoteNode } from "../../overlay/desired.ts";
import { ProbeBudget } from "../../overlay/path/probe-budget.ts";

const pool = parseCidr("10.0.0.0/8");
const pool6 = parseCidr("fd00::/64");
const host = {
  underlay: [parseIp("192.0.2.1")],
  vtepMac: parseMac("02:00:00:00:00:01"),
  vxlanPort: 4789,
  zone: "",
};
export const blockOf = (number: number) => subnetAt(pool, 26, BigInt(number));
export const addressOf = (number: number) => cidrFirst(blockOf(number));

export function node(number: number, blocks: readonly Cidr[] = [blockOf(number)]): RemoteNode {
  return {
    ...host,
    name: `n${number}`,
    prefixes: blocks.map((cidr) => ({ network: "shop", cidr })),
  };
}

export function fabricOf(remotes: readonly RemoteNode[], backend = "vxlan"): MonitoredFabric {
  return {
    self: { ...host, name: "n0", vni: parseVni(1), blocks: [blockOf(0), parseCidr("fd00::/122")] },
    networks: [{ name: "shop", pools: [pool, pool6], backend, masquerade: true, policy: "open" }],
    remotes,
    proven: new Set(),
    underlayMtu: 1500,
    containerMtus: new Map([["shop", 1450]]),
  };
}

export class Rig {
  passes = (_segment: SynSegment) => true;
  suppression: string | undefined;
  isUnassigned = false;
  meshBytes = 1420;
  isRelayed = false;
  /** The probes of the last interval. */
  sent: SynSegment[] = [];
  readonly changes: string[] = [];
  readonly monitor = new PathMonitor({
    node: "n0",
    clock: { wallMs: () => this.#intervals * 1000 },
    budget: new ProbeBudget({ monotonicMs: () => this.#intervals * 1000 }),
    socket: { send: (segment) => this.#send(segment), resets: () => this.#resets.splice(0) },
    suppression: () => this.suppression,
    isUnassigned: async () => this.isUnassigned,
    meshBytes: () => this.meshBytes,
    isRelayed: () => this.isRelayed,
    onChange: (name) => this.changes.push(name),
  });
  readonly #resets: ReceivedReset[] = [];
  #intervals = 0;

  constructor(remotes: readonly RemoteNode[] = [node(1)], backend?: string) {
    this.monitor.follow(fabricOf(remotes, backend));
  }

  /** Returns the observation of the first path. */
  run(intervals: number) {
    for (let interval = 0; interval < intervals; interval++) {
      this.#intervals++;
      this.sent = [];
      this.monitor.tick();
    }
    return this.monitor.observations().next().value;
  }

  /** Lets conntrack have a connection to each of these nodes. */
  async use(...numbers: readonly number[]): Promise<void> {
    const rest = {
      protocol: "tcp",
      sourcePort: 1,
      destinationPort: 80,
      id: 1,
      isReplied: true,
      isOpen: true,
      idleMs: 0,
    };
    const page = numbers.map((number) => ({ ...rest, source: addressOf(0), destination: addressOf(number) }));
    for (let interval = 0; interval < monitorLimits.trafficIntervals; interval++)
      await this.monitor.readTraffic({
        async *connections() {
          yield page;
        },
      });
  }

  /** Returns the bytes per interval in VXLAN, with an answer to each probe. */
  bytesPerInterval(intervals: number): number {
    let bytes = 0;
    for (let interval = 0; interval < intervals; interval++) {
      this.run(1);
      for (const segment of this.sent) bytes += segment.bytes + 40 + 2 * 64;
    }
    return bytes / intervals;
  }

  count(state: string): number {
    return [...this.monitor.observations()].filter((each) => each.state === state).length;
  }

  #send(segment: SynSegment): void {
    this.sent.push(segment);
    if (this.passes(segment)) this.#resets.push({ source: segment.destination, ack: segment.ack });
  }
}

export function refuse(errnoName: string): never {
  throw new FabricError("KERNEL_REFUSED", "send a packet: refused", { details: { errnoName } });
}
