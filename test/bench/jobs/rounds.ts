/** Gives the networks their turns, and checks by the link's counters that each turn's payload crossed between the hosts. */
import type { Host } from "../../lab/host.ts";
import type { Work } from "./job.ts";

/** One row's work on one network. */
export interface Contender {
  readonly network: string;
  /** The client's host. */
  readonly host: Host;
  readonly work: Work;
}

/** Returns each network's figure in each round. */
export async function takeTurns(
  contenders: readonly Contender[],
  rounds: number,
): Promise<Record<string, number[]>> {
  const figures = Object.fromEntries(contenders.map(({ network }): [string, number[]] => [network, []]));
  for (let round = 0; round < rounds; round++)
    for (const contender of orderOf(contenders, round))
      figures[contender.network]?.push(await checkedTurn(contender));
  return figures;
}

/**
 * The place in a round, and the turn before it, change a figure by about 5 %. The order therefore rotates, and reverses
 * after each full rotation. Six rounds have all orders of three networks.
 */
function orderOf<Each>(all: readonly Each[], round: number): Each[] {
  const first = round % all.length;
  const order = [...all.slice(first), ...all.slice(0, first)];
  return Math.floor(round / all.length) % 2 === 0 ? order : order.reverse();
}

async function checkedTurn({ network, host, work }: Contender): Promise<number> {
  const before = linkBytes(host);
  const figure = await work.turn();
  const after = linkBytes(host);
  const sent = after.sent - before.sent;
  const received = after.received - before.received;
  if (sent < work.sentBytes || received < work.receivedBytes)
    throw new Error(
      `${work.metric} on ${network}: the link carried ${sent} bytes out and ${received} in, but the payload has ${work.sentBytes} and ${work.receivedBytes}`,
    );
  return figure;
}

function linkBytes(host: Host): { readonly sent: number; readonly received: number } {
  const [{ stats64 }] = JSON.parse(host.run(["ip", "-json", "-statistics", "link", "show", "eth0"])) as [
    { stats64: Record<"rx" | "tx", { bytes: number }> },
  ];
  return { sent: stats64.tx.bytes, received: stats64.rx.bytes };
}
