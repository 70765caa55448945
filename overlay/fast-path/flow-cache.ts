/** The loaded programs and maps of bpf/flow-cache.c. A new instance starts with an empty cache. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ipToBytes } from "../../base/addr/index.ts";
import { nextId } from "../../base/queue/index.ts";
import type { LinkHook, LoadedObject, Program, TrafficControl } from "../../kernel/index.ts";
import type { Tunnel } from "./placement.ts";

/** Packets of established flows that containers sent or received. */
export interface CacheCounts {
  readonly hits: number;
  /** Packets that took the normal path. */
  readonly misses: number;
}

const programNames = { ingress: "heddle_arrive", egress: "heddle_leave" } as const;
/** `struct settings` */
const layout = { generation: 0, link: 4, address: 8, vni: 12, port: 16, sourcePorts: 18, bytes: 24 } as const;

export class FlowCache {
  readonly #object: LoadedObject;
  readonly #settings = Buffer.alloc(layout.bytes);
  #generation = 0;

  /** `linkIndexes` are the links that may have the programs of an earlier agent. @throws KERNEL_REFUSED */
  constructor(control: Pick<TrafficControl, "load">, linkIndexes: readonly number[]) {
    // A bundle has the object beside its modules too.
    const file = readFileSync(join(import.meta.dirname, "flow-cache.o"));
    // Without their sequence numbers, idle connections would stay tracked after a reset (bpf/resets.h).
    this.#object = control.load(file, { maps: ["sequences"], linkIndexes });
  }

  program(hook: LinkHook): Program {
    return this.#object.program(programNames[hook]);
  }

  /** Sends the next packet of every flow along the normal path. Costs one system call. */
  forget(): void {
    this.#generation = nextId(this.#generation);
    this.#settings.writeUInt32LE(this.#generation, layout.generation);
    this.#object.write("settings", this.#settings);
  }

  /** Also forgets all flows. `localPorts` is the host's `ip_local_port_range`, from which VXLAN takes its source ports. */
  setTunnel(tunnel: Tunnel | undefined, localPorts: string): void {
    const settings = this.#settings.fill(0);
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

  counts(): CacheCounts {
    const [hits = 0, misses = 0] = this.#object.sum("counts");
    return { hits, misses };
  }

  close(): void {
    this.#object.close();
  }
}
