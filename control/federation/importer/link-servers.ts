/**
 * The servers of a linked datacenter: those that the operator has named, and those that the datacenter lists itself. The
 * list is stored with the link, so it also serves a start while the named servers are gone.
 *
 * Always holds: the other datacenter is not trusted. Its list is limited, and cannot lead to this host's loopback or to a
 * link-local address. A listed address gets a TLS handshake and nothing else until it has proved its authority.
 *
 * Cost: one handshake per listed server and `linkProbeMs`, and none for a datacenter with one server.
 */
import { type Ip, isIp, isLinkLocal, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { Runner } from "../../../base/clock/index.ts";
import { splitHostPort } from "../../grpc/address.ts";
import {
  addressesOfServer,
  firstRoute,
  keyOfServer,
  routesTo,
  type ServerPlace,
} from "../../server-routes.ts";
import type { FederationContext } from "../federation-context.ts";
import type { LinkRecord } from "../federation-records.ts";
import { causeOf } from "./link-certificate.ts";

export interface LinkServersOptions {
  readonly name: string;
  readonly record: LinkRecord;
  readonly context: Pick<FederationContext, "records" | "clock" | "limits" | "log">;
  /** Returns the addresses of this datacenter's nodes. */
  readonly own: () => readonly Ip[];
  /** Resolves when a server of the other datacenter has answered at the address, with this name if there is one. */
  readonly reach: (address: string, name: string | undefined) => Promise<void>;
}

type ProbeResult = { readonly address: string } | { readonly misses: number; readonly reason: string };

export class LinkServers {
  readonly #options: LinkServersOptions;
  readonly #probing: Runner;
  readonly #saving: Runner;
  #listed: readonly ServerPlace[];
  /** The last probe of each listed server, by its key. */
  #results = new Map<string, ProbeResult>();

  constructor(options: LinkServersOptions) {
    const { clock, limits, log } = options.context;
    this.#options = options;
    this.#listed = options.record.learned ?? [];
    this.#probing = new Runner({ action: "probe the servers of a link", clock, pass: () => this.#probe() });
    this.#saving = new Runner({
      action: "save the servers of a link",
      clock,
      retryMs: limits.linkRenewRetryMs,
      pass: () => this.#save(),
      onFailure: (error) => log({ kind: "linkUpdateFailed", link: options.name, error }),
    });
    this.#probing.request();
  }

  /** Returns the addresses to try in turn: the named ones, then those that have answered, and then the others. */
  addresses(): readonly string[] {
    const untried = this.#listed.filter((server) => this.#reachedAt(server) === undefined);
    const routes = untried.flatMap((server) => this.#routes(server));
    return [...new Set([...this.#options.record.servers, ...this.learned(), ...routes])];
  }

  /** Returns the addresses that the operator has not named, and at which a server has answered. */
  learned(): readonly string[] {
    const reached = this.#listed.flatMap((server) => this.#reachedAt(server) ?? []);
    return reached.filter((address) => !this.#options.record.servers.includes(address));
  }

  /** Returns the servers that do not answer, each with its reason, if the link therefore depends on one server. */
  missingForFailover(): readonly string[] {
    const { record, context } = this.#options;
    const missing = [...this.#results].flatMap(([key, result]) =>
      "misses" in result && result.misses >= context.limits.linkProbeMissesMax
        ? `${key} (${result.reason})`
        : [],
    );
    const { length } = this.#listed;
    return record.servers.length < length && missing.length >= length - 1 ? missing : [];
  }

  /** Takes the list that a server of the other datacenter has sent. */
  learn(servers: readonly ServerPlace[] | undefined): void {
    // A second address of a datacenter's only server would only delay the return to the named one.
    if (!servers || servers.length < (this.#listed.length === 0 ? 2 : 1)) return;
    const allowsLocal = this.#options.record.servers.some(isLocal);
    const listed = servers
      .filter((server) => allowsLocal || !addressesOfServer(server).some(isLocal))
      .slice(0, this.#options.context.limits.linkServersMax);
    if (JSON.stringify(listed) === JSON.stringify(this.#listed)) return;
    this.#listed = listed;
    this.#probing.request();
    this.#saving.request();
  }

  close(): void {
    this.#probing.stop();
    this.#saving.stop();
  }

  #reachedAt(server: ServerPlace): string | undefined {
    const result = this.#results.get(keyOfServer(server));
    return result && "address" in result ? result.address : undefined;
  }

  #routes(server: ServerPlace): readonly string[] {
    return routesTo(server, { own: this.#options.own(), configured: this.#options.record.servers });
  }

  async #probe(): Promise<void> {
    const { reach, context } = this.#options;
    const probe = async (server: ServerPlace): Promise<[string, ProbeResult]> => {
      const key = keyOfServer(server);
      const last = this.#results.get(key);
      const routes = [...new Set([this.#reachedAt(server) ?? [], this.#routes(server)].flat())];
      try {
        return [key, { address: await firstRoute(server, routes, (address) => reach(address, server.name)) }];
      } catch (error) {
        const misses = (last && "misses" in last ? last.misses : 0) + 1;
        return [key, { misses, reason: causeOf(error).replace(/^.*?: /, "") }];
      }
    };
    this.#results = new Map(await Promise.all(this.#listed.map(probe)));
    const { linkProbeMs, linkRenewRetryMs, linkRetryMs, linkProbeMissesMax } = context.limits;
    const misses = [...this.#results.values()].flatMap((each) => ("misses" in each ? each.misses : []));
    const retryMs = Math.min(...misses) < linkProbeMissesMax ? linkRetryMs : linkRenewRetryMs;
    if (this.#listed.length > 0) this.#probing.requestIn(misses.length > 0 ? retryMs : linkProbeMs);
  }

  async #save(): Promise<void> {
    const { name, record, context } = this.#options;
    // The link may have been removed or replaced meanwhile.
    await context.records.update(context.records.links, name, (stored) =>
      stored?.key === record.key ? { ...stored, learned: this.#listed } : stored,
    );
  }
}

function isLocal(address: string): boolean {
  const { host } = splitHostPort(address);
  if (!isIp(host)) return host === "localhost";
  return isLoopback(parseIp(host)) || isLinkLocal(parseIp(host)) || /^[0:.]+$/.test(host);
}
