/**
 * `--dns` with a wildcard or several addresses: one listener for each address, also for those that appear later, such as that of `docker0`.
 * A socket on the wildcard could reply from another address than the one that was asked. Loaded only with such an option.
 */
import { cidrContains, familyOf, parseCidr } from "../../../base/addr/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { forEachEvent } from "../../../base/defects/index.ts";
import type { DnsServer } from "../../../dns/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { type HostPort, isWildcard, printHostPort } from "../../process/host-port.ts";

const listenersMax = 32;
/** An IPv6 address cannot be bound until Linux has found it unique. */
const retry = { retryMs: 2000, retryMaxMs: 30_000 };
const linkLocal = parseCidr("fe80::/10");

export interface EveryAddressOptions {
  readonly listeners: readonly HostPort[];
  /** Listeners that exist already. */
  readonly taken: readonly HostPort[];
  readonly kernel: Pick<Kernel, "addresses" | "events">;
  readonly clock: Clock;
  readonly serverAt: (address: HostPort) => DnsServer;
}

/** Resolves after the first attempt, with the function that closes the listeners. A failure is retried, and shown in the status. */
export async function listenOnEveryAddress(options: EveryAddressOptions): Promise<() => Promise<void>> {
  const { listeners, taken, kernel, clock, serverAt } = options;
  const servers = new Map<string, DnsServer>();
  const pass = async () => {
    const own = (await kernel.addresses()).map(({ ip }) => ip).filter((ip) => !cidrContains(linkLocal, ip));
    const spread = ({ ip: wildcard, port }: HostPort) =>
      own.filter((ip) => wildcard === "::" || familyOf(ip) === 4).map((ip) => ({ ip, port }));
    const addresses = listeners.flatMap((each) => (isWildcard(each) ? spread(each) : each));
    const all = new Map(addresses.map((each) => [printHostPort(each), each]));
    for (const each of taken) all.delete(printHostPort(each));
    for (const [key, server] of servers) if (!all.has(key) && servers.delete(key)) await server.stop();
    const open = async ([key, address]: [string, HostPort]) => {
      const server = serverAt(address);
      await server.start();
      servers.set(key, server);
    };
    const missing = [...all].filter(([key]) => !servers.has(key)).slice(0, listenersMax - servers.size);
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
