/**
 * Degrades a link with packet loss, delay and reordering in both directions, using tc-netem(8) if the kernel
 * has it. Otherwise nftables drops random packets in both directions, and two token buckets (tc-htb(8)) delay
 * traffic towards the host. The wide bucket delays all packets; the narrow one delays a random share, which
 * the others overtake. `weatherBy` reports the mechanism in use.
 */
import { tryRun } from "../../../lab/command.ts";
import type { Effect } from "./inflict.ts";

/** A port of the lab's switches, in the namespace of the router. */
export interface Port {
  readonly netns: string;
  readonly link: string;
  /** The other end of the veth pair: a link and its namespace, by default that of this process. */
  readonly peer: { readonly netns: string | undefined; readonly link: string };
}

export type WeatherMeans = "netem" | "token buckets and random drops (this kernel has no sch_netem)";

interface Impairment {
  readonly lossPercent: number;
  readonly delayMs: number;
  readonly reorderPercent: number;
}

/** Picks 2 to 21 % loss, 10 to 89 ms delay and 5 to 34 % reordering. */
export function drawImpairment(draw: number): Impairment {
  return {
    lossPercent: 2 + (draw % 20),
    delayMs: 10 + ((draw >>> 8) % 80),
    reorderPercent: 5 + ((draw >>> 16) % 30),
  };
}

/** Probes the namespace for netem support. */
export function weatherBy(netns: string): WeatherMeans {
  const lo = ["dev", "lo", "root"];
  const has = tryRun(within(netns, ["tc", "qdisc", "add", ...lo, "netem", "delay", "1ms"])).status === 0;
  if (!has) return "token buckets and random drops (this kernel has no sch_netem)";
  must(within(netns, ["tc", "qdisc", "delete", ...lo]));
  return "netem";
}

export function weather(port: Port, means: WeatherMeans): Effect {
  return means === "netem" ? byNetem(port) : byBuckets(port);
}

function byNetem({ netns, link, peer }: Port): Effect {
  const ends = [
    { netns, link },
    { netns: peer.netns, link: peer.link },
  ];
  return {
    begin: (draw) => {
      const { lossPercent, delayMs, reorderPercent } = drawImpairment(draw);
      const netem = `netem delay ${delayMs}ms ${delayMs / 2}ms loss ${lossPercent}% reorder ${reorderPercent}%`;
      for (const end of ends)
        must(within(end.netns, `tc qdisc add dev ${end.link} root ${netem}`.split(" ")));
    },
    end: () => {
      for (const end of ends) must(within(end.netns, ["tc", "qdisc", "delete", "dev", end.link, "root"]));
    },
  };
}

/** The rates give a 1,000-byte packet the chosen delay, and five times that delay in the narrow bucket. */
const wideBits = 8000;
const narrowBits = 1600;
/** Packets that would queue longer are dropped, as on a well-configured router. */
const queueMaxMs = 1000;

function byBuckets({ netns, link }: Port): Effect {
  const table = `weather-${link}`;
  return {
    begin: (draw) => {
      const { lossPercent, delayMs, reorderPercent } = drawImpairment(draw);
      const chance = (percent: number) => `numgen random mod 100 < ${percent}`;
      const wide = "1:10";
      const narrow = "1:20";
      // kbit/s equals bits per millisecond. There is no burst allowance, so a second packet has to wait.
      const queue = (id: string, bits: number) => {
        const packetMs = (wideBits / bits) * delayMs;
        return `tc qdisc add dev ${link} parent ${id} pfifo limit ${Math.ceil(queueMaxMs / packetMs)}`;
      };
      const bucket = (id: string, bits: number) =>
        `tc class add dev ${link} parent 1: classid ${id} htb rate ${Math.ceil(bits / delayMs)}kbit burst 60 cburst 60`;
      for (const line of [
        `tc qdisc add dev ${link} root handle 1: htb default 10`,
        bucket(wide, wideBits),
        bucket(narrow, narrowBits),
        queue(wide, wideBits),
        queue(narrow, narrowBits),
      ])
        must(within(netns, line.split(" ")));
      const rules = `table bridge ${table} {
        chain from { type filter hook prerouting priority 0; iifname "${link}" ${chance(lossPercent)} drop; }
        chain to { type filter hook postrouting priority 0;
          oifname "${link}" ${chance(lossPercent)} drop
          oifname "${link}" ${chance(reorderPercent)} meta priority set ${narrow}
        }
      }`;
      must(within(netns, ["nft", "-f", "-"]), rules);
    },
    end: () => {
      must(within(netns, ["nft", "delete", "table", "bridge", table]));
      must(within(netns, ["tc", "qdisc", "delete", "dev", link, "root"]));
    },
  };
}

function within(netns: string | undefined, command: readonly string[]): readonly string[] {
  return netns === undefined ? command : ["nsenter", `--net=${netns}`, ...command];
}

function must(command: readonly string[], input = ""): void {
  const { status, stderr } = tryRun(command, { input });
  if (status !== 0) throw new Error(`${command.join(" ")}: ${stderr}`);
}
