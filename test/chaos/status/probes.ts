/** The labs' own probes of packets and names. None of them asks Heddle about its state. */
import { parseIp } from "../../../base/addr/index.ts";
import { echo, tryConnect } from "../../../kernel/index.ts";
import { runAsync } from "../../lab/command.ts";

const timeoutMs = 700;

export async function pings(netns: string, address: string, packetBytes = 64): Promise<boolean> {
  return (await echo({ netns, to: parseIp(address), timeoutMs, packetBytes })).kind === "reply";
}

export async function connects(netns: string, address: string, port: number): Promise<boolean> {
  return (await tryConnect({ netns, to: parseIp(address), port, timeoutMs })).kind === "reply";
}

export async function resolves(netns: string, server: string, port: number, name: string): Promise<boolean> {
  const dig = ["dig", "+short", "+tries=1", "+time=1", `@${server}`, "-p", `${port}`, name];
  return /^[\d.]+$/m.test((await runAsync(["nsenter", `--net=${netns}`, ...dig])).stdout);
}

export function pairsOf<T>(all: readonly T[]): (readonly [T, T])[] {
  return all.flatMap((first, index) => all.slice(index + 1).map((second) => [first, second] as const));
}
