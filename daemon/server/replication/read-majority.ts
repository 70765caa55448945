/** Connects the confirmation of reads by a majority (registry/majority) with this server's member of etcd, its TLS and its status. */
import { type ComponentStatus, gauge, type Metric, problemRows } from "../../../api/index.ts";
import { allowanceMs, type Clock } from "../../../base/clock/index.ts";
import {
  type CertificateIssuer,
  loadOtherServers,
  type OtherServers,
  placeOfServer,
} from "../../../control/index.ts";
import {
  loadMajority,
  type Majority,
  type Registry,
  type SeatKeeper,
  type ServerEntry,
} from "../../../registry/index.ts";
import type { FabricLevel } from "../fabric-level.ts";
import { routesToOthers } from "../reports/server-directory.ts";
import type { ServerAddress } from "../server-address.ts";
import { serverName } from "../server-identity.ts";
import type { ServerStore } from "../server-store.ts";
import { labelOf } from "./member/cluster-view.ts";
import type { EtcdMember } from "./member/etcd-member.ts";

/** A link to another server closes if an answer takes longer on a LAN. */
const silenceMs = 1000;

export interface ReadMajorityParts {
  readonly address: ServerAddress;
  readonly storage: ServerStore;
  readonly registry: Registry;
  readonly level: FabricLevel;
  readonly issuer: CertificateIssuer;
  readonly member: EtcdMember;
  readonly process: string;
  readonly clock: Clock;
}

export class ReadMajority {
  readonly majority: Majority;
  readonly keeper: SeatKeeper;
  readonly #parts: ReadMajorityParts;
  readonly #others: OtherServers;

  static async open(parts: ReadMajorityParts): Promise<ReadMajority> {
    const others = new (await loadOtherServers())(serverName(), parts.issuer, parts.clock);
    return new ReadMajority(parts, others, await loadMajority());
  }

  private constructor(
    parts: ReadMajorityParts,
    others: OtherServers,
    loaded: Awaited<ReturnType<typeof loadMajority>>,
  ) {
    const { storage, registry, level, member, process, clock } = parts;
    const common = { registry, store: storage.store, clock };
    this.#parts = parts;
    this.#others = others;
    this.majority = new loaded.Majority({
      ...common,
      process,
      storeRevision: () => storage.revision,
      onLeft: () => this.keeper.request(),
    });
    this.keeper = new loaded.SeatKeeper({
      ...common,
      majority: this.majority,
      self: () => (member.record.id === undefined ? undefined : { member: member.record.id, process }),
      voters() {
        const members = member.lastView?.members;
        return level.isRaised && !members?.some(({ isLearner }) => isLearner) ? members?.length : undefined;
      },
      dial: (server) => this.#dial(server),
    });
  }

  rows(): ComponentStatus[] {
    const members = this.#parts.member.lastView?.members ?? [];
    const names = members.filter(({ id }) => this.majority.absent.includes(id)).map(labelOf);
    return problemRows(
      "majority",
      names.length > 0 ? [{ code: "servers-without-majority", facts: { names } }] : [],
    );
  }

  metrics(): Metric[] {
    return [
      gauge(
        "heddle.etcd.reads-by-majority",
        "1 while a majority of the servers confirms reads, and 0 while etcd does",
        Number(this.majority.term !== undefined),
      ),
    ];
  }

  #dial(server: ServerEntry) {
    const { registry, address, process: own } = this.#parts;
    const places = registry
      .servers()
      .map((each) => ({ ...placeOfServer(each), isSelf: each.id !== server.id }));
    const [addresses = []] = routesToOthers(places, address.ip) ?? [];
    const allowedMs = () => silenceMs + allowanceMs(registry.contact().roundTripMs);
    return this.#others.link(addresses, { own, other: server.pulse ?? "", silenceMs: allowedMs });
  }
}
