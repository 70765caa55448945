/** The loaded programs and maps of bpf/flow-cache.c. A new instance starts without steps, and is aside. */

import { randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import { ipToBytes } from "../../../base/addr/index.ts";
import { ownFile } from "../../../base/files/index.ts";
import { nextId } from "../../../base/queue/index.ts";
import type { BpfMap, LinkHook, LoadedObject, Program, TrafficControl } from "../../../kernel/index.ts";
import type { Tunnel } from "./placement.ts";

/** Packets of established flows that containers sent or received. */
export interface CacheCounts {
  readonly hits: number;
  /** Packets that took the normal path. */
  readonly misses: number;
}

const programNames = { ingress: "heddle_arrive", egress: "heddle_leave" } as const;
/** `struct settings` */
const layout = {
  generation: 8,
  link: 12,
  address: 16,
  vni: 20,
  port: 24,
  sourcePorts: 26,
  isAside: 30,
  bytes: 32,
} as const;
/** Conntrack depends on these for as long as a connection lives (bpf/connections.h). */
const lastingMaps = ["connections", "doubted"] as const;

export class FlowCache {
  readonly #object: LoadedObject;
  readonly #settings = Buffer.alloc(layout.bytes);
  /** The inherited connections have steps of an earlier agent's generations. */
  #generation = randomInt(2 ** 31);

  /** `linkIndexes` are the links that may have the programs of an earlier agent. @throws KERNEL_REFUSED */
  constructor(control: Pick<TrafficControl, "load">, linkIndexes: readonly number[]) {
    const file = readFileSync(ownFile(import.meta.dirname, "flow-cache.o"));
    // With the shared settings, the earlier programs step aside too, even if this agent never gets to replace them.
    this.#object = control.load(file, { maps: [...lastingMaps, "settings"], linkIndexes });
    this.setAside(true);
  }

  program(hook: LinkHook): Program {
    return this.#object.program(programNames[hook]);
  }

  map(name: (typeof lastingMaps)[number]): BpfMap {
    return this.#object.map(name);
  }

  /** Sends the next packet of every flow along the normal path. Costs one system call. */
  forget(): void {
    this.#generation = nextId(this.#generation);
    this.#settings.writeUInt32LE(this.#generation, layout.generation);
    this.#object.map("settings").write(this.#settings);
  }

  /** While it is set, all packets take the normal path. Also forgets all flows. */
  setAside(isAside: boolean): void {
    this.#settings.writeUInt8(Number(isAside), layout.isAside);
    this.forget();
  }

  /** Also forgets all flows. `localPorts` is the host's `ip_local_port_range`, from which VXLAN takes its source ports. */
  setTunnel(tunnel: Tunnel | undefined, localPorts: string): void {
    const settings = this.#settings.fill(0, 0, layout.isAside);
    if (tunnel) {
      settings.writeUInt32LE(tunnel.linkIndex, layout.link);
      if (tunnel.unwrapsAt) settings.set(ipToBytes(tunnel.unwrapsAt), layout.address);
      settings.writeUIntBE(tunnel.vni, layout.vni, 3);
      settings.writeUInt16BE(tunnel.port, layout.port);
      for (const [at, port] of (localPorts.match(/\d+/g) ?? []).entries())
        settings.writeUInt16LE(Number(port), layout.sourcePorts + 2 * at);
    }
    this.forget();
  }

  /** `doubted` counts the writes to that map. */
  counts(): CacheCounts & { readonly doubted: number } {
    const [hits = 0, misses = 0, doubted = 0] = this.#object.map("counts").sum();
    return { hits, misses, doubted };
  }

  close(): void {
    this.#object.close();
  }
}
