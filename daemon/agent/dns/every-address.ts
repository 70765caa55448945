/**
 * `--dns` with a wildcard: one listener for each address of the host, also for those that appear later, such as that of `docker0`.
 * A socket on the wildcard could reply from another address than the one that was asked. Loaded only with such an option.
 */
import { cidrContains, familyOf, type Ip, parseCidr } from "../../../base/addr/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { forEachEvent } from "../../../base/defects/index.ts";
import type { DnsServer } from "../../../dns/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import type { HostPort } from "../../process/host-port.ts";

const listenersMax = 32;
/** An IPv6 address cannot be bound until Linux has found it unique. */
const retry = { retryMs: 2000, retryMaxMs: 30_000 };
const linkLocal = parseCidr("fe80::/10");

export interface EveryAddressOptions {
  readonly wildcard: HostPort;
  /** Listeners that exist already. */
  readonly taken: readonly HostPort[];
  readonly kernel: Pick<Kernel, "addresses" | "events">;
  readonly clock: Clock;
  readonly serverAt: (address: HostPort) => DnsServer;
}

/** Resolves after the first attempt, with the function that closes the listeners. A failure is retried, and shown in the status. */
export async function listenOnEveryAddress(options: EveryAddressOptions): Promise<() => Promise<void>> {
  const { wildcard, taken, kernel, clock, serverAt } = options;
  const { port } = wildcard;
  const servers = new Map<Ip, DnsServer>();
  const isWanted = (ip: Ip) =>
    (wildcard.ip === "::" || familyOf(ip) === 4) &&
    !cidrContains(linkLocal, ip) &&
    !taken.some((each) => each.ip === ip && each.port === port);
  const pass = async () => {
    const all = new Set((await kernel.addresses()).map(({ ip }) => ip).filter(isWanted));
    for (const [ip, server] of servers) if (!all.has(ip) && servers.delete(ip)) await server.stop();
    const open = async (ip: Ip) => {
      const server = serverAt({ ip, port });
      await server.start();
      servers.set(ip, server);
    };
    const missing = [...all].filter((ip) => !servers.has(ip)).slice(0, listenersMax - servers.size);
    for (const result of await Promise.allSettled(missing.map(open)))
      if (result.status === "rejected") throw result.reason;
  };
  const action = "listen for DNS on every address";
  const runner = new Runner({ action, clock, ...retry, pass });
  const stopping = new AbortController();
  forEachEvent(action, kernel.events(["address"], stopping.signal), () => runner.request());
  runner.request();
  await runner.caughtUp();
  return async () => {
    stopping.abort();
    await runner.close();
    await Promise.all(servers.values().map((server) => server.stop()));
  };
}
