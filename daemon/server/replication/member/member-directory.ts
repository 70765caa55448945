/**
 * The files of one member. `member.json` records each step of its life before the step's effect can be seen elsewhere, so
 * that a killed server can continue. The PEM files are derived from it, and `data` is etcd's own.
 */

import { createPrivateKey, X509Certificate } from "node:crypto";
import {
  chmodSync,
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { type Ip, isIp } from "../../../../base/addr/index.ts";
import { FabricError, type Fault } from "../../../../base/errors/index.ts";
import { makeDirectory, writeWhole } from "../../../../base/files/index.ts";
import { parseJson } from "../../../../base/text/index.ts";
import { certifiedAddresses, type EtcdAuthority, isCurrent, issueCertificate } from "./certificates.ts";
import type { Whereabouts } from "./whereabouts.ts";

/** Secret, because it has the key of the authority. */
export interface Invitation {
  readonly authority: EtcdAuthority;
  readonly members: readonly KnownMember[];
  /** The version of the oldest member. */
  readonly version?: string | undefined;
  /** The addresses of the members, and of the servers that are joining. */
  readonly whereabouts?: readonly Whereabouts[] | undefined;
  /** The member's address in the cluster, if it is a public one. It is set only after another server has reached it. */
  readonly publicAddress?: Ip | undefined;
}

export interface KnownMember {
  readonly id: string;
  readonly name: string;
  readonly address: Ip;
  readonly isLearner: boolean;
}

/** `members` and `version` are those that were seen last. */
export interface MemberRecord extends Invitation {
  readonly phase: "founding" | "joining" | "member" | "removed";
  readonly name: string;
  /** PEM. */
  readonly key: string;
  readonly id?: string | undefined;
  /** Ids of the members that were there when this one joined. */
  readonly elders: readonly string[];
  /** True while the member removes itself in order to join again as a learner. */
  readonly rejoins?: boolean;
  /** True from the decision to force a new cluster until the store in it is marked as recovered. */
  readonly isForcing?: boolean;
  /** The authority to which the members switch once all of them have it. It stays if that attempt has failed. */
  readonly nextAuthority?: EtcdAuthority | undefined;
  /** The member that has taken a new authority without this one. */
  readonly successor?: string;
  /** The `--public-address` of the server's last start, or the address that has replaced it. */
  readonly configuredAddress?: Ip | undefined;
  readonly sighting?: Sighting | undefined;
  /** Public address → private address, for the neighbours that this host reaches only there. */
  readonly shortcuts?: Readonly<Record<string, Ip>>;
  /** The members without which this one has forced a new cluster. They must reach it to learn that. */
  readonly replaced?: readonly Ip[];
}

/** The address from which the other servers see this one, while the cluster has another for its member. */
export interface Sighting {
  readonly address: Ip;
  /** Why the member cannot move there. */
  readonly fault?: Fault;
  /** The address at which the member has run at the same time. Only a person moves it after that. */
  readonly original?: Ip | undefined;
}

/** The operator's order to force a new cluster, or the reason why the server has not followed it. */
export interface ForceRequest {
  readonly gone?: readonly string[];
  readonly refusal?: string;
}

/** The operator's statement that a member is at `to`, while the cluster looks for it at `from`. */
export interface Move {
  readonly name: string;
  readonly from: Ip;
  readonly to: Ip;
}

export interface TlsFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

const format = 1;

export function isInvitation(value: unknown): value is Invitation {
  try {
    const { authority, members, version = "" } = value as Invitation;
    return (
      new X509Certificate(authority.certificate).checkPrivateKey(createPrivateKey(authority.key)) &&
      members.every(({ address }) => isIp(address)) &&
      typeof version === "string"
    );
  } catch {
    return false;
  }
}

export class MemberDirectory {
  readonly path: string;
  readonly data: string;
  readonly log: string;
  /** An empty file that exists while the running etcd finds no majority. */
  readonly outage: string;
  readonly tls: TlsFiles;
  readonly #forcingTls: TlsFiles;
  readonly #record: string;
  readonly #request: string;
  readonly #moves: string;
  readonly #expected: string;

  constructor(path: string) {
    this.path = resolve(path);
    const file = (name: string) => join(this.path, name);
    this.data = file("data");
    this.log = file("etcd.log");
    this.outage = file("outage");
    this.tls = { caFile: file("ca.pem"), certFile: file("member.pem"), keyFile: file("member.key") };
    this.#forcingTls = { ...this.tls, caFile: file("next-ca.pem"), certFile: file("next-member.pem") };
    this.#record = file("member.json");
    this.#request = file("force.json");
    this.#moves = file("moves.json");
    this.#expected = file("expected.json");
  }

  /** A cluster that is being forced uses other files than the store does, so no store can open it too early. */
  tlsOf({ isForcing }: MemberRecord): TlsFiles {
    return isForcing ? this.#forcingTls : this.tls;
  }

  get forceRequest(): ForceRequest | undefined {
    return existsSync(this.#request) ? (Object(parseJson(textOf(this.#request))) as ForceRequest) : undefined;
  }

  /** The file is readable for a server that runs as another user than the command; the folder keeps others out. */
  set forceRequest(request: ForceRequest | undefined) {
    if (request) writeWhole(this.#request, JSON.stringify(request), 0o644);
    else rmSync(this.#request, { force: true });
  }

  /** Empty once the cluster has recorded them. */
  get moves(): readonly Move[] {
    const moves = existsSync(this.#moves) ? parseJson(textOf(this.#moves)) : [];
    return Array.isArray(moves) ? moves.filter((move) => isIp(move?.from) && isIp(move?.to)) : [];
  }

  set moves(moves: readonly Move[]) {
    if (moves.length > 0) writeWhole(this.#moves, JSON.stringify(moves), 0o644);
    else rmSync(this.#moves, { force: true });
  }

  /** Returns the addresses at which the operator expects members, and which etcd's ports admit meanwhile. */
  expected(nowMs: number): readonly Ip[] {
    const text = existsSync(this.#expected) ? textOf(this.#expected) : "";
    const { addresses, untilMs } = Object(text && parseJson(text));
    return Array.isArray(addresses) && untilMs > nowMs ? addresses.filter(isIp) : [];
  }

  expect(addresses: readonly Ip[], untilMs: number): void {
    writeWhole(this.#expected, JSON.stringify({ addresses, untilMs }), 0o644);
  }

  /** Negative while there is no outage. */
  outageAgeMs(nowMs: number): number {
    const sinceMs = statSync(this.outage, { throwIfNoEntry: false })?.mtimeMs;
    return sinceMs === undefined ? -1 : Math.max(0, nowMs - sinceMs);
  }

  /** Without its write-ahead log, a member has forgotten its votes. */
  get hasData(): boolean {
    const wal = join(this.data, "member", "wal");
    return existsSync(wal) && readdirSync(wal).some((name) => name.endsWith(".wal"));
  }

  /** The size of etcd's database file, which is at least the size that etcd reports. */
  get databaseBytes(): number {
    return statSync(join(this.data, "member", "snap", "db"), { throwIfNoEntry: false })?.size ?? 0;
  }

  /** @throws ETCD_MEMBER_STATE */
  read(): MemberRecord | undefined {
    if (!existsSync(this.#record) && !this.hasData) return undefined;
    const record = parseJson(textOf(this.#record));
    if (isInvitation(record) && "format" in record && record.format === format)
      return record as Invitation as MemberRecord;
    throw this.unfit("read the member of etcd", "member.json is unreadable, damaged or of a later release");
  }

  write(record: MemberRecord): void {
    makeDirectory(this.path, 0o700);
    chmodSync(this.path, 0o700);
    writeWhole(this.#record, JSON.stringify({ format, ...record }), 0o600);
    // The rename must survive a power cut, because the next step may change the cluster.
    const directory = openSync(this.path, "r");
    try {
      fsyncSync(directory);
    } finally {
      closeSync(directory);
    }
  }

  /** Writes the PEM files that are missing or out of date. etcd reads its certificate for each connection. */
  async certify(record: MemberRecord, address: Ip, nowMs: number) {
    const { name, authority, key } = record;
    const { caFile, certFile, keyFile } = this.tlsOf(record);
    // A member that comes through its proxy expects the previous address.
    const recorded = record.members.filter(({ id }) => id === record.id).map((own) => own.address);
    // Peers see the public address as the source, also before the member has moved there.
    const outside = [
      record.publicAddress ?? [],
      record.configuredAddress ?? [],
      record.sighting?.address ?? [],
    ].flat();
    const needs = { authority, key, addresses: certifiedAddresses(address, ...recorded, ...outside), nowMs };
    const previous = textOf(certFile);
    const cert = isCurrent(previous, needs) ? previous : await issueCertificate(name, needs);
    const files = { [caFile]: authority.certificate, [keyFile]: key, [certFile]: cert };
    for (const [path, text] of Object.entries(files))
      if (textOf(path) !== text) writeWhole(path, text, 0o600);
    return { ca: authority.certificate, cert, key };
  }

  deleteData(): void {
    for (const path of [this.log, this.data]) rmSync(path, { recursive: true, force: true });
  }

  /** The data goes first, because data without a record counts as damage. */
  delete(): void {
    this.deleteData();
    rmSync(this.path, { recursive: true, force: true });
  }

  unfit(
    action: string,
    why: string,
    fix = "run `heddle server forget NAME` and `heddle token create --role server` on another server; then run `heddle down --purge --delete-etcd-data --force` here, and join with that token",
  ) {
    const options = { fix, details: { path: this.path } };
    return new FabricError("ETCD_MEMBER_STATE", `${action} in ${this.path}: ${why}`, options);
  }
}

/** Returns an empty text for a file that cannot be read. */
export function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
