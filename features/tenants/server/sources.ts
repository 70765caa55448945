/** The parts of a server that hold what tenants own. */
import type { ServerBackends } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { CertificateIssuer, Federation } from "../../../control/index.ts";
import type { NodeReports, ServerWatch, templatesOf } from "../../../daemon/server/index.ts";
import type { DeclaredMember, PublicAddressBook } from "../../../registry/index.ts";
import type { Compare, Store } from "../../../store/index.ts";
import type { PeerDirectory } from "../../peers/server/directory.ts";
import type { StoredPolicies } from "../../policy/server/stored-policies.ts";
import type { FailingAddresses } from "../../public-addresses/server/part.ts";

export interface DeclaredSets {
  list(): Promise<readonly { readonly name: string }[]>;
  /** Returns each set by its name, with its members, its problem and the token that applied it. */
  read(): Promise<
    ReadonlyMap<
      string,
      {
        readonly accessor: string;
        readonly members: readonly DeclaredMember[];
        readonly currentReport: { readonly problem?: string | undefined };
      }
    >
  >;
  /** Deletes the set, and leaves its members. */
  release(name: string): Promise<void>;
}

export interface TenantSources
  extends Required<Pick<ServerBackends, "registry" | "writer" | "fabric" | "addresses" | "links">>,
    Pick<ServerBackends, "acl"> {
  readonly issuer: Pick<CertificateIssuer, "tokens" | "nodesOfTenants" | "revoke">;
  readonly store: Store;
  readonly clock: Clock;
  readonly reports: Pick<NodeReports, "share">;
  readonly policies: () => Promise<StoredPolicies>;
  readonly peers: () => Promise<PeerDirectory>;
  readonly sets: () => DeclaredSets | undefined;
  /** Throws if another feature cannot have tenants now. Otherwise returns the conditions under which that stays so. */
  readonly admit: (action: string) => Promise<readonly Compare[]>;
  readonly publicAddresses: Pick<PublicAddressBook, "owners" | "release" | "refusals">;
  readonly announcements: FailingAddresses;
  readonly watch: Pick<ServerWatch, "overdueNodes" | "roster">;
  readonly federation: Pick<Federation, "skippedTargets">;
  /** Returns the valid join tokens of ephemeral nodes. */
  readonly templates: () => ReturnType<typeof templatesOf>;
  readonly httpsPort: number | undefined;
}
