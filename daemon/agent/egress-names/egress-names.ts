/**
 * Applies network policies to the lookups of containers. A query may be refused (query-limit.ts). The addresses of an answer
 * go to the history, and those of allowed names to the packet filter, before the container gets the reply.
 */
import { cidrContains, familyOf, type Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import {
  type AnsweredAddress,
  type AnswerListener,
  ignoreAnswer,
  type LookupGuard,
} from "../../../dns/index.ts";
import type { ContainerNames } from "../containers/container-names.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";
import type { NodePolicies } from "../policy/node-policies.ts";
import { type DnsClient, DnsClients } from "./dns-clients.ts";
import { egressNameLimits } from "./limits.ts";
import type { LeasedAt } from "./lookup-file.ts";
import { LookupHistory } from "./lookup-history.ts";
import type { Lookup } from "./lookup-table.ts";
import { enforcedLimits, type Refusal, type RefusedQuery, refusalOf } from "./query-limit.ts";

export interface EgressNamesOptions {
  readonly clock: Clock;
  readonly policies: Pick<NodePolicies, "all" | "endpoints">;
  readonly names: Pick<ContainerNames, "at">;
  readonly view: () => FabricView;
  readonly leasedAtMs: LeasedAt;
  readonly onRefused: (query: RefusedQuery) => void;
}

export class EgressNames implements LookupGuard {
  readonly history = new LookupHistory();
  readonly #options: EgressNamesOptions;
  readonly #clients: DnsClients;

  constructor(options: EgressNamesOptions) {
    this.#options = options;
    this.#clients = new DnsClients(options.policies, options.names);
  }

  async permits(ip: Ip, name: string): Promise<boolean> {
    return this.#refusal(ip, name)?.isAudit !== false;
  }

  async begin(ip: Ip, name: string): Promise<AnswerListener | undefined> {
    const { leasedAtMs, onRefused } = this.#options;
    const sinceMs = leasedAtMs(ip);
    const refusal = this.#refusal(ip, name);
    if (refusal) onRefused({ container: ip, name, ...refusal });
    if (refusal && !refusal.isAudit) return undefined;
    if (sinceMs === undefined) return ignoreAnswer;
    return async (addresses) => {
      // The container may have ended meanwhile, and another may have its address.
      const client = leasedAtMs(ip) === sinceMs ? this.#clients.at(ip) : undefined;
      for (const lookup of client ? this.#lookups(client, name, addresses) : []) this.history.add(lookup);
    };
  }

  #refusal(ip: Ip, name: string): Refusal | undefined {
    const { policies } = this.#clients;
    if (policies.length === 0) return undefined;
    const client = this.#clients.at(ip);
    if (client) return refusalOf(client.endpoints, name);
    const { networks } = this.#options.view();
    const mayHave = (network: string) =>
      networks.get(network)?.pools.some(({ cidr }) => cidrContains(cidr, ip));
    return enforcedLimits(policies.filter(({ network }) => mayHave(network)));
  }

  #lookups({ endpoints }: DnsClient, name: string, addresses: readonly AnsweredAddress[]): readonly Lookup[] {
    const { answerAddressesMax, admittedSecondsMin, admittedSecondsMax } = egressNameLimits;
    const nowMs = this.#options.clock.wallMs();
    const sources = endpoints.flatMap(({ endpoint }) => endpoint.ips);
    return addresses.slice(0, answerAddressesMax).flatMap(({ ip: destination, ttlSeconds }) => {
      const expiresAtMs =
        nowMs + 1000 * Math.min(Math.max(ttlSeconds, admittedSecondsMin), admittedSecondsMax);
      return sources
        .filter((source) => familyOf(source) === familyOf(destination))
        .map((source) => ({ source, destination, name, expiresAtMs }));
    });
  }
}
