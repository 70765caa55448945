/**
 * The part for egress by DNS name. It loads its code at a container's first lookup of an outside name, or when a policy or the
 * previous process gives it something to restore or report. The host's further addresses are watched from the fabric's first policy on.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { LabelledContainer } from "../../api/index.ts";
import { type Ip, isLoopback } from "../../base/addr/index.ts";
import { every } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import {
  agentPart,
  connectionPart,
  containerNamesPart,
  dataplanePart,
  nodePart,
} from "../../daemon/agent/index.ts";
import { ignoreAnswer, type LookupGuard } from "../../dns/index.ts";
import { usesDomainNames } from "../../policy/index.ts";
import { policyPart } from "../policy/agent/part.ts";
import type { EgressNames } from "./egress-names.ts";
import type { OwnAddresses } from "./host-addresses.ts";
import type { AppliedRanges } from "./inside-addresses.ts";
import { egressNameLimits } from "./limits.ts";
import type { RefusedQuery } from "./query-limit.ts";

const filesIn = (runDir: string) => [join(runDir, "egress-names"), join(runDir, "egress-aliases")] as const;

export const egressNamesPart = agentPart({
  name: "egress names",
  needs: {
    self: nodePart,
    connection: connectionPart,
    dataplane: dataplanePart,
    names: containerNamesPart,
    policies: policyPart,
  },
  async open({ options, kernel, clock, log, teardown }, { self, connection, dataplane, names, policies }) {
    const refusals = new Listeners<[RefusedQuery]>();
    const [file, aliasFile] = filesIn(options.runDir);
    const startedAtMs = clock.wallMs();
    let ranges: AppliedRanges = {};
    let loaded: EgressNames | undefined;
    let own: OwnAddresses | undefined;
    let isClosed = false;
    const onFailure = (error: unknown) => log.warn({ error }, "read the addresses of this host");
    const followOwn = async () => {
      const [{ OwnAddresses }, { InsideAddresses }] = await Promise.all([
        import("./host-addresses.ts"),
        import("./inside-addresses.ts"),
      ]);
      if (isClosed) return;
      const inside = new InsideAddresses(
        () => dataplane.view,
        () => ranges,
      );
      const onChange = () => {
        connection.recordsChanged();
        loaded?.sweep(true);
      };
      own = new OwnAddresses({
        node: self.name,
        kernel,
        clock,
        isKnown: (ip) => inside.has(ip),
        onChange,
        onFailure,
      });
      await own.follow();
    };
    let following: Promise<void> | undefined;
    const followIfNeeded = () => {
      // The floor of tenants closes these addresses, too.
      if (policies.all.length > 0 || dataplane.view.tenants.size > 0)
        following ??= followOwn().catch(onFailure);
      return following;
    };
    const load = async () => {
      const [{ EgressNames }, { FurtherAddresses }] = await Promise.all([
        import("./egress-names.ts"),
        import("./host-addresses.ts"),
      ]);
      loaded ??= new EgressNames({
        hosts: new FurtherAddresses({
          client: connection.client,
          clock,
          own: () => own?.ips ?? [],
          onChange: () => loaded?.sweep(true),
        }),
        aliasFile,
        clock,
        policies,
        names,
        file,
        forwardZones: options.forwardZones.map(({ zone }) => zone),
        view: () => dataplane.view,
        ranges: () => ranges,
        tenantAt: (ip) => dataplane.view.tenancy.ofAddress(ip),
        leasedAtMs: (ip) => dataplane.ipam.leaseAt(ip)?.allocatedAtMs,
        onRefused: (query) => refusals.notify(query),
      });
      return loaded;
    };
    // The first pass of the packet filter would delete the addresses that it does not find here.
    if (existsSync(file) || existsSync(aliasFile)) await load();
    // The first registrations must have the record, or the server would delete it.
    await followIfNeeded();
    const unsubscribe = connection.fabric.onChange(() =>
      detach("follow the policies with DNS names", followIfNeeded()),
    );
    const sweeps = every(egressNameLimits.expirySweepMs, clock, () => loaded?.sweep());
    teardown.add("egress names", () => {
      isClosed = true;
      unsubscribe();
      sweeps.cancel();
      own?.close();
    });
    const serving = Promise.withResolvers<void>();
    const guard: LookupGuard = {
      async begin(ip, name) {
        if (isLoopback(ip)) return ignoreAnswer;
        // DNS may begin before the first pass over the kernel has reported the ranges that no name may admit.
        if (policies.all.some(usesDomainNames)) await serving.promise;
        if (!loaded)
          await load().catch((error: unknown) => {
            // An upgrade may have removed the code. Without such a policy, only the history is lost.
            if (policies.all.some(usesDomainNames)) throw error;
          });
        return loaded ? loaded.begin(ip, name) : ignoreAnswer;
      },
      admitsByName: (ip) => loaded?.admitsByName(ip) ?? false,
      judge: async (ip, name) => (isLoopback(ip) ? "allowed" : (await load()).judge(ip, name)),
    };
    return {
      serve: () => serving.resolve(),
      lookupGuard: guard,
      learnedNames: {
        of: (source) => loaded?.admitted.of(source) ?? [],
        namesOf: (source, destination) => loaded?.admitted.namesOf(source, destination) ?? [],
      },
      value: {
        /** Returns the outside names for which a container was given an address, the newest first. */
        namesOf: (container: Ip, destination: Ip) => loaded?.history.namesOf(container, destination) ?? [],
        /** Whether no name admits the address. It is known once a container has looked up a name. */
        isInside: (ip: Ip) => loaded?.inside.has(ip) ?? false,
        /** Returns the outside names that the container with this lease has asked for. */
        lookupsOf(ip: Ip, leasedAtMs: number): NonNullable<LabelledContainer["lookups"]> {
          const { answered = [], failed = [], isFull = false } = loaded?.askedBy(ip, leasedAtMs) ?? {};
          return {
            answered: [...answered],
            failed: [...failed],
            ...(isFull && { isFull }),
            ...(loaded?.history.hasOverflowed(ip) && { lacksAddresses: true }),
            ...(leasedAtMs < startedAtMs && { isOlderThanAgent: true }),
          };
        },
        /** Calls the listener for each query that a policy refuses, or would refuse. Returns a function that unsubscribes. */
        onRefusedQuery: (listener: (query: RefusedQuery) => void) => refusals.add(listener),
      },
      applied(state) {
        ranges = state;
        detach("follow the policies with DNS names", followIfNeeded());
      },
      records: () => own?.records() ?? [],
      flows: {
        end: (addresses) => detach("end flows to addresses of DNS names", loaded?.end(addresses)),
        clear: async (addresses) => loaded?.reuse(addresses),
      },
      status: async () => (policies.all.some(usesDomainNames) ? (await load()).components() : []),
      tenantProblems: () => loaded?.tenantProblems() ?? [],
      metrics: async () => (await load()).metrics(),
    };
  },
  purge: ({ runDir }) => ({ files: filesIn(runDir).flatMap((file) => [file, `${file}.next`]) }),
});
