/**
 * The tasks that one server performs for all: counting the running time, reclaiming the blocks of lost nodes, forgetting
 * ephemeral ones, expiring sessions and keys, trimming the key history, giving addresses to services, and advancing a
 * rotation of the authority. On a store shared by several servers they elect one, and its writes are fenced. An embedded
 * store has only one server, because its file is locked.
 */
import type { Cidr } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { AuthorityRotation, CertificateIssuer } from "../../control/index.ts";
import type { PoolAuthority } from "../../ipam/index.ts";
import {
  AclSweeper,
  AclWriter,
  AddressAssigner,
  Displacement,
  expireKeys,
  expireSessions,
  HistoryPruner,
  loadNameHolder,
  type Registry,
  RegistryWriter,
} from "../../registry/index.ts";
import { Election, RunningTime, type Store, type Work } from "../../store/index.ts";
import type { Log } from "../process/log.ts";
import { sweepEphemeralNodes } from "./ephemeral-sweep.ts";
import { chooseServiceRanges } from "./service-ranges.ts";

const lockKey = "lock/singletons";

export interface SingletonsOptions {
  readonly store: Store;
  /** True if other servers may use the same store. */
  readonly shared: boolean;
  readonly registry: Registry;
  readonly pools: PoolAuthority;
  readonly name: string;
  /** Set by the operator, and used only for a new fabric. */
  readonly serviceRanges?: readonly Cidr[];
  readonly clock: Clock;
  readonly log: Log;
}

export interface Singletons {
  /** True if this server currently performs the tasks. */
  readonly working: boolean;
  close(): Promise<void>;
}

export function runSingletons(options: SingletonsOptions): Singletons {
  const { store, shared, pools, name, clock, log } = options;
  if (!shared) return { working: true, close: startWork(options, store).close };
  const election = new Election({
    store,
    key: lockKey,
    name,
    clock,
    work: (fenced) => {
      log.info({}, "elected: this server reclaims blocks and expires sessions for all servers");
      return startWork(options, fenced);
    },
    onFailure: (error) => log.warn({ error }, "elect the server that reclaims blocks and expires sessions"),
  });
  // Servers that may be elected later also track when each node last renewed.
  const leaseCheck = pools.everyLeaseCheck(() =>
    election.leading
      ? undefined
      : pools.checkNodeLeases().catch((error: unknown) => log.warn({ error }, "check node leases")),
  );
  return {
    get working() {
      return election.leading;
    },
    close: async () => {
      leaseCheck.cancel();
      await election.close();
    },
  };
}

function startWork(options: SingletonsOptions, store: Store): Work {
  const { registry, pools, serviceRanges, clock, log } = options;
  const failed = (what: string) => (error: unknown) => log.error({ error }, `${what}; retrying`);
  const writer = new RegistryWriter({ store, registry, clock });
  const common = { registry, writer, clock };
  const ages = new RunningTime(store, clock);
  const workers = [
    ages.keep(failed("save the running time")),
    expireSessions({ ...common, onFailure: failed("expire a session") }),
    expireKeys({ ...common, onFailure: failed("expire a key") }),
    sweepEphemeralNodes({
      store,
      registry,
      clock,
      onForgotten: (node) => log.info({ node }, "the ephemeral node is gone, and is forgotten"),
      onFailure: failed("forget an ephemeral node"),
    }),
    new AclSweeper({
      ...common,
      ages,
      writer: new AclWriter({ store, registry, clock }),
      onFailure: failed("delete an expired token"),
    }),
    new Displacement({
      store,
      registry,
      clock,
      onDisplaced: (node, by) =>
        log.info({ node, by }, "a node that is down has lost its address to another"),
      onFailure: failed("mark a node whose address another node has"),
    }),
    new HistoryPruner({
      store,
      history: registry.history,
      ages,
      clock,
      onFailure: failed("trim the key history"),
    }),
    new AddressAssigner({
      store,
      registry,
      clock,
      ages,
      rangesAfter: async (current) =>
        current.length > 0 ? current : chooseServiceRanges({ pools, current, desired: serviceRanges }),
      onFailure: failed("give a service its address"),
    }),
  ];
  let names: Promise<Work> | undefined;
  const holdNames = () => {
    if (names || registry.tenancy.isEmpty) return;
    const onFailure = failed("record the names of a tenant");
    names = loadNameHolder().then(({ NameHolder, serviceNames, traefikNames }) => {
      const holders = [serviceNames, traefikNames].map(
        (kind) => new NameHolder({ store, registry, clock, ages, onFailure }, kind),
      );
      return {
        async close() {
          await Promise.all(holders.map((each) => each.close()));
        },
      };
    });
    detach("hold the names of tenants", names);
  };
  const stopListening = registry.onChange(holdNames);
  holdNames();
  const authority = new AuthorityRotation({
    issuer: new CertificateIssuer({ store, clock }),
    clock,
    ages,
    onStep: (step) => log.info({ step }, "the rotation of the certificate authority reached its next step"),
    onFailure: failed("continue the rotation of the certificate authority"),
  });
  const reclaim = pools.everyLeaseCheck(() =>
    pools.reclaimTick(store).then((ended) => {
      for (const { node, epoch, blocks } of ended)
        log.warn({ node, epoch, blocks: blocks.length }, "node lease expired; its blocks are free");
    }, failed("reclaim blocks")),
  );
  return {
    close: async () => {
      reclaim.cancel();
      stopListening();
      await (await names)?.close();
      await Promise.all([...workers, authority].map((worker) => worker.close()));
    },
  };
}
