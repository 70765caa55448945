/**
 * Collects the facts of the fabric on a server, and has each aspect examined.
 *
 * Always holds: it answers without the store, from memory and from the last successful reads.
 *
 * Cost: one pass over the nodes and the services, and one read of the address plan per `statusCacheMs`, and none while nobody asks. Only the
 * checks and the lost names are examined per request, because they depend on its rights.
 */
import { X509Certificate } from "node:crypto";
import type {
  AuthorityBackend,
  ComponentStatus,
  FabricBackend,
  FabricProblem,
  FabricStatus,
} from "../../api/index.ts";
import { allowanceMs, type Clock, waitAtMost } from "../../base/clock/index.ts";
import { addressesOfServer, type Federation, keyOfServer } from "../../control/index.ts";
import {
  clockRow,
  type FailingRow,
  fabricProblem,
  fabricStatusLimits,
  failingRows,
  lostNamesShape,
  lostNamesShare,
  nodeClockShape,
  rowProblem,
  serverClockRow,
  standbyShape,
  standbyShare,
  unreachedShape,
  unreachedShare,
} from "../../daemon/process/index.ts";
import { withProblems } from "../../daemon/process/status/verdict.ts";
import {
  type BackupRecord,
  examineBackups,
  type NodeReports,
  type ServerWatch,
} from "../../daemon/server/index.ts";
import type { RunningRecovery } from "../../ipam/index.ts";
import {
  NetworkReach,
  type RegistryReads,
  type Rights,
  type RouterConflict,
  routerConflicts,
  type SplitService,
  splitServices,
} from "../../registry/index.ts";
import { Causes } from "./causes.ts";
import { type CertificateFacts, examineCertificates } from "./certificates.ts";
import { type CheckFacts, examineChecks, readCheckFacts } from "./checks.ts";
import { clockProblems } from "./clocks.ts";
import { examineLinks } from "./links.ts";
import { type LostNameFacts, lostNameProblems } from "./lost-names.ts";
import { readItems, readNodeFacts, readShares } from "./node-facts.ts";
import { examineNodes, examineWaitingNodes, type NodeFacts } from "./nodes.ts";
import { examineBgp, examinePaths, isSilentBetween, withoutConsequences, withResumedPaths } from "./paths.ts";
import { examinePools, type PoolFacts } from "./pools.ts";
import { routerProblems } from "./routers.ts";
import { examineServers } from "./servers.ts";
import { splitServiceProblems } from "./split-services.ts";
import { examineStandby } from "./standby.ts";

export interface FabricObserverOptions {
  readonly registry: RegistryReads;
  readonly watch: ServerWatch;
  readonly reports: Pick<NodeReports, "share">;
  readonly fabric: Pick<FabricBackend, "poolUse" | "networks">;
  readonly authorities: Pick<AuthorityBackend, "authorities">;
  readonly federation: Pick<Federation, "linked">;
  readonly backups: { read(): Promise<readonly BackupRecord[]> };
  /** Returns the row `releases`. */
  readonly releases: () => Promise<readonly ComponentStatus[]>;
  /** Returns the recovery while the servers collect the address plan. */
  readonly recovery: () => Promise<RunningRecovery | undefined>;
  readonly clock: Clock;
}

interface StoredFacts {
  readonly recovery: RunningRecovery | undefined;
  readonly pools: readonly PoolFacts[];
  readonly reach: NetworkReach;
  readonly authorities: readonly CertificateFacts[];
  readonly releases: readonly ComponentStatus[];
  readonly backups: readonly BackupRecord[];
}

interface Observation {
  readonly status: FabricStatus;
  readonly checks: CheckFacts;
  readonly lostNames: readonly LostNameFacts[];
  readonly routers: readonly RouterConflict[];
  readonly split: readonly SplitService[];
}

export class FabricObserver {
  readonly #options: FabricObserverOptions;
  #cached:
    | { readonly observation: Promise<Observation>; readonly contact: string; untilMs: number }
    | undefined;
  #stored: StoredFacts = {
    recovery: undefined,
    pools: [],
    reach: new NetworkReach(),
    authorities: [],
    releases: [],
    backups: [],
  };
  #reading: Promise<boolean> | undefined;

  constructor(options: FabricObserverOptions) {
    this.#options = options;
  }

  async read(rights: Rights): Promise<FabricStatus> {
    const { status, checks, lostNames, routers, split } = await this.#observed();
    const { problems, unobserved = [], ...fields } = examineChecks(checks, rights);
    return withProblems({ ...status, ...fields, unobserved: [...status.unobserved, ...unobserved] }, [
      ...lostNameProblems(lostNames, rights),
      ...routerProblems(routers, rights),
      ...splitServiceProblems(split, rights),
      ...problems,
    ]);
  }

  /** Makes the next request see a change that this server has just made. */
  invalidate(): void {
    this.#cached = undefined;
  }

  #observed(): Promise<Observation> {
    const { clock, registry } = this.#options;
    // The advice for a lost store must not outlast its return.
    const contact = `${registry.contact().following} ${this.#hasWritten()}`;
    if (this.#cached?.contact === contact && clock.monotonicMs() < this.#cached.untilMs)
      return this.#cached.observation;
    const observation = this.#observe().finally(() => {
      cached.untilMs = clock.monotonicMs() + fabricStatusLimits.statusCacheMs;
    });
    const cached = { observation, contact, untilMs: Number.POSITIVE_INFINITY };
    this.#cached = cached;
    return observation;
  }

  /** A write needs a quorum, and can arrive before the first confirmation after an outage. */
  #hasWritten(): boolean {
    return this.#options.registry.sinceSharedWriteMs() < recentWriteMs;
  }

  async #observe(): Promise<Observation> {
    const { registry, watch, federation, clock } = this.#options;
    const before = registry.contact();
    const isRead = before.following && (await this.#refreshStored());
    // A shared store that has just returned may still be slow to read, but its last answer has needed a quorum too.
    const hasAnswered = !registry.isAlwaysCurrent && before.lastContactMs < fabricStatusLimits.statusCacheMs;
    const { following, lastContactMs } = registry.contact();
    const nowMs = clock.wallMs();
    const { recovery } = this.#stored;
    const nodes = withoutConsequences(withResumedPaths(this.#nodes()));
    const links = federation.linked().map((link) => link.status());
    const clocks = readShares(this.#options, clockRow, nodeClockShape).map(({ node, value }) => ({
      ...value,
      node,
    }));
    // A node renews its certificate by its own clock.
    const withOtherTime = new Set(clocks.flatMap(({ node, difference }) => (difference ? [node] : [])));
    const certificates = [
      ...this.#stored.authorities,
      ...links.map(({ name, certificateUntilMs }) => certificate("link", name, certificateUntilMs)),
      ...nodes.flatMap(({ name, status }) =>
        status?.certificateUntilMs === undefined || withOtherTime.has(name)
          ? []
          : [certificate("node", name, status.certificateUntilMs)],
      ),
    ];
    const ofLinks = examineLinks(links, nowMs);
    // This server sees broken links itself, and the rows that repeat them lag behind.
    const isRepeated = ({ name, code }: FailingRow, isSelf: boolean) =>
      ((isRead || hasAnswered || this.#hasWritten()) && code !== undefined && ofLostStore.includes(code)) ||
      (name === "recovery" && recovery !== undefined) ||
      (name === "links" && ofLinks.problems.length > 0) ||
      (code === "link-broken" && isSelf);
    const servers = watch.roster.list().map((server) => ({
      ...server,
      rows: server.rows?.filter((row) => !isRepeated(row, server.isSelf)),
    }));
    const causes = new Causes(servers, nodes, watch.store());
    const ofServers = examineServers(
      {
        servers,
        store: watch.store(),
        storeContactAtMs: nowMs - lastContactMs,
      },
      causes,
    );
    const ofPaths = examinePaths(nodes, causes);
    const addressed = [...servers, ...watch.roster.advertised()];
    // A cut between two machines is one problem, although it also parts the node of each from the server of the other.
    const isCut = ({ node, address }: { readonly node: string; readonly address: string }) =>
      addressed.some(
        (server) =>
          addressesOfServer(server).includes(address) && isSilentBetween(ofPaths.paths, node, server.name),
      );
    const ofStandby = examineStandby(
      addressed,
      readItems(this.#options, standbyShare, standbyShape).filter((report) => !isCut(report)),
      readItems(this.#options, unreachedShare, unreachedShape),
      new Set(watch.roster.advertised().map(keyOfServer)).size,
    );
    const ofNodes = recovery ? examineWaitingNodes(nodes, recovery) : examineNodes(nodes, following, causes);
    const ofPools = examinePools(this.#stored.pools, nodes);
    const ofBgp = examineBgp(nodes);
    const ofCertificates = examineCertificates(certificates, nowMs);
    const ofBackups = examineBackups(this.#stored.backups, servers, nowMs);
    const aspects = [ofServers, ofStandby, ofNodes, ofPaths, ofPools, ofBgp, ofLinks, ofCertificates];
    const status: FabricStatus = {
      state: "ok",
      observedAtMs: nowMs,
      datacenter: registry.datacenter,
      ...ofServers,
      ...ofNodes,
      ...ofPaths,
      ...ofPools,
      ...ofBgp,
      ...ofLinks,
      ...ofCertificates,
      ...ofBackups,
      problems: [],
      problemCounts: {},
      checks: { total: 0, failingCount: 0, hidden: 0, failing: [] },
      maintenance: [],
      unobserved: [
        ...aspects.flatMap(({ unobserved = [] }) => unobserved),
        ...(isRead || !following
          ? []
          : [{ subject: "pools, backups and the certificate authority", reason: tooSlow }]),
      ],
    };
    // The other servers have shown that this server's clock is wrong, which explains the differences of its nodes.
    const isBlamed = (server: string) =>
      servers.some(({ name, rows }) => name === server && rows?.some((row) => row.name === serverClockRow));
    const problems = [
      ...clockProblems(clocks.filter(({ server }) => !isBlamed(server))),
      ...aspects.flatMap((aspect) => aspect.problems),
      ...ofBackups.problems.filter(({ code, subject }) => !causes.explain(code, subject)),
      ...this.#stored.releases.flatMap(failingRows).map((row) => rowProblem(row, "the fabric")),
    ];
    if (!isRead && problems.length === 0) problems.push(unread(status));
    const lostNames = readItems(this.#options, lostNamesShare, lostNamesShape);
    const routers = routerConflicts(registry, (name) => registry.tenancy.ofName(name));
    const split = splitServices(registry, this.#stored.reach);
    return {
      status: withProblems(status, problems),
      checks: readCheckFacts(registry),
      lostNames,
      routers,
      split,
    };
  }

  #nodes(): NodeFacts[] {
    const { registry, reports, watch } = this.#options;
    // During a recovery no node has a session, although the store may still have its lease and its report.
    return readNodeFacts({ registry, reports, watch }, !this.#stored.recovery).map((node) => ({
      ...node,
      ...(!node.status && watch.absences.since(node.name)),
    }));
  }

  /** Returns false if the store does not answer in time. A slow read continues, and serves a later request. */
  async #refreshStored(): Promise<boolean> {
    const { clock, registry } = this.#options;
    this.#reading ??= this.#readStored().finally(() => {
      this.#reading = undefined;
    });
    const waitMs = fabricStatusLimits.storeWaitMs + allowanceMs(registry.contact().roundTripMs);
    return (await waitAtMost(clock, waitMs, this.#reading)) ?? false;
  }

  /** Reads everything at once, because each read may take several long round trips. Returns false if one has failed. */
  async #readStored(): Promise<boolean> {
    const { fabric, authorities, releases, backups, recovery } = this.#options;
    const keep = <Name extends keyof StoredFacts>(name: Name, reading: Promise<StoredFacts[Name]>) =>
      reading.then((value) => {
        this.#stored = { ...this.#stored, [name]: value };
      });
    const signing = authorities.authorities().then((all) => all.authorities.filter(({ signs }) => signs));
    const factsOf = (authority: { readonly certificate: string }) =>
      certificate("authority", "CA", Date.parse(new X509Certificate(authority.certificate).validTo));
    const results = await Promise.allSettled([
      keep("recovery", recovery()),
      keep("pools", fabric.poolUse(undefined)),
      keep(
        "reach",
        fabric.networks().then((networks) => new NetworkReach(networks)),
      ),
      keep("releases", releases()),
      keep("backups", backups.read()),
      keep(
        "authorities",
        signing.then((found) => found.map(factsOf)),
      ),
    ]);
    return results.every(({ status }) => status === "fulfilled");
  }
}

/** Rows with these codes outlast the return of the store by some seconds, and their advice would then do harm. */
const ofLostStore: readonly string[] = ["etcd-no-quorum", "store-lost"];
const recentWriteMs = 3000;

function unread({ observedBy, store }: FabricStatus): FabricProblem {
  return fabricProblem({ code: "store-unread", facts: { observedBy }, kind: "store", subject: store.engine });
}

const tooSlow = "they could not be read from the store in time; this is their last known state";

function certificate(kind: CertificateFacts["kind"], subject: string, expiresAtMs: number): CertificateFacts {
  return { kind, subject, expiresAtMs };
}
