/** One twin while it has the parts of a seed: the names that later parts need, and the way back to the bare host. */
import type { Host } from "../lab/host.ts";
import { attachCounter, type CounterPlace, type PacketCounter } from "./packet-counter.ts";
import { guestOffset, publishedOffset } from "./ports.ts";
import {
  type Addresses,
  type Family,
  families,
  mirrorLink,
  type PlaceName,
  shell,
  type Twin,
} from "./twins.ts";

export type LinkRole = "uplink" | "wire" | "way out" | "container link" | "heddle0";

export interface Route {
  readonly name: string;
  readonly from: PlaceName;
  readonly to: PlaceName;
  readonly family: Family;
  /** The address that the client calls, and the number that it adds to the server's port. */
  readonly address: string;
  readonly offset: number;
}

export class Site {
  readonly twin: Twin;
  /** `uplink` has the node's address, `wire` is the cable below it, and `way out` leads to the outside. */
  readonly links: Record<LinkRole, string>;
  /** The node's addresses on `way out`. */
  publicAddresses: Addresses;
  readonly counters = new Map<string, PacketCounter>();
  readonly #undo: (() => void)[] = [];

  constructor(twin: Twin) {
    const { link, addresses } = twin.wires.uplink;
    this.twin = twin;
    this.links = {
      uplink: link,
      wire: link,
      "way out": link,
      "container link": twin.containerLink,
      heddle0: "heddle0",
    };
    this.publicAddresses = addresses;
    const first = { hook: "ingress", position: "first" } as const;
    for (const wire of Object.values(twin.wires))
      this.count(`the cable of ${wire.link}`, { ...first, link: wire.port }, twin.router);
    this.count("the mirror", { ...first, link: mirrorLink }, twin.places.outside);
  }

  get routes(): Route[] {
    const ways = [
      ["web", "outside"],
      ["web", "db"],
      ["web", "far"],
      ["far", "web"],
      ["outside", "web", publishedOffset],
      ["outside", "guest", guestOffset],
    ] as const;
    return ways.flatMap(([from, to, offset = 0]) =>
      families.map((family) => {
        const address = (offset ? this.publicAddresses : this.twin.places[to].addresses)[family];
        return { name: `${from} to ${to}, IPv${family}`, from, to, family, address, offset };
      }),
    );
  }

  /** Runs a script on the node, or elsewhere, and keeps the one that undoes it. */
  change(script: string, undo: string, on: Pick<Host, "run"> = this.twin.host): void {
    shell(on, script);
    if (undo) this.#undo.push(() => shell(on, undo));
  }

  count(name: string, place: CounterPlace, on: Pick<Host, "netns" | "run"> = this.twin.host): void {
    const counter = attachCounter(on, place);
    this.counters.set(name, counter);
    this.#undo.push(() => counter.close());
  }

  restore(): void {
    for (const undo of this.#undo.splice(0).reverse()) undo();
  }
}
